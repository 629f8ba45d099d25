# One cluster for a group: tickets, the door, secrets, backups and restarts, with real processes.
add_python_tests()
