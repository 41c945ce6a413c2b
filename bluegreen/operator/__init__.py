"""Keeps an engine running for each object of an operator.

engines  the public `Engines`
managed  one rollout: applies its specs in order, and replaces or restarts its engine
host     the task in which one backend is open and its engine runs
opener   opens the backends that `Engines(backend=)` names
"""
