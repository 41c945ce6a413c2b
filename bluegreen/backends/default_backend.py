"""The variable that sets the default of --backend. It never selects the backend of a library call."""

import os

BACKEND_VARIABLE = "BLUEGREEN_BACKEND"


def local_option() -> str:
    """Return what a suggested command needs to use the local backend despite the variable, with a leading space."""
    return " --backend local" if os.environ.get(BACKEND_VARIABLE) else ""
