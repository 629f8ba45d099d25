"""Loads protobuf without the warnings that old versions cause on Python 3.12 and later.

A user cannot act on them, and they end a program that treats warnings as errors.
"""
import warnings

with warnings.catch_warnings():
    warnings.simplefilter("ignore", DeprecationWarning)
    from . import fanmill_pb2  # noqa: F401
