"""A project of a user, for training.sh."""
