"""The process that runs the calls of an Executor. runner.py is its main loop."""
