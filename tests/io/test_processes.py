"""Reading the process table."""

import subprocess

import pytest

from bluegreen.io.processes import adopt


@pytest.mark.real
def test_a_process_whose_name_is_not_text_can_be_read():
    """The kernel cuts a name after 15 bytes, even in the middle of a character."""
    script = r"printf 'caf\303' > /proc/$$/comm; echo renamed; read line"
    with subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        assert child.stdout.readline() == b"renamed\n"
        assert adopt(child.pid).pid == child.pid
