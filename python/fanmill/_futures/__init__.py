"""fanmill.Executor. Only this folder uses pickle.

Client: executor.py takes calls, schedule.py packs them, pump.py sends the packs and delivers the
answers to the receivers of receivers.py. Tool: start.py, then runner.py. Both sides use
snapshots.py, and always run the same code, so the format of a pack may change at any time.
"""
