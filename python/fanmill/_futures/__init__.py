"""fanmill.Executor. Only this folder loads pickles in the client.

Client: executor.py is the interface, intake.py takes the calls, schedule.py packs them, and pump.py
sends the packs and delivers the answers to the receivers of receivers.py. Tool: start.py, then the
folder tool/. Both sides use the folder values/, and always run the same code, so the format of a
pack may change at any time. Only the answers that detached.py reads have to stay readable.
"""
