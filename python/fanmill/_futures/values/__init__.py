"""Carries the values and the code of a program to another process. Client and tool both use it."""
