"""The shared code of the Python tests. The script tests/run lets a test import it."""
