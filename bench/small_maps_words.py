"""A module of the user with a large variable, for small_maps.py."""
WORDS = {f"word{number}": number for number in range(200_000)}
