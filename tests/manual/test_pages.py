"""Every command and program in the README and the manual works as printed, except those in `exceptions.py`."""

import tempfile
from pathlib import Path

import pytest

from tests.cluster.real_node.node import unsupported
from tests.cluster.skipping import skipping
from tests.manual.markdown import PAGES, ROOT, name_of
from tests.manual.runner import is_runnable, needs, run_page

pytestmark = [pytest.mark.real, pytest.mark.manual]


def case(page):
    """Each page may run in any process. The timeout also orders the tests: slow pages start first."""
    slow = bool(needs(page)) or page.parent.name == "tutorials"
    marks = [pytest.mark.xdist_group(name_of(page)), pytest.mark.timeout(900 if slow else 600)]
    if page != ROOT / "README.md" and page.parent.name != "tutorials":
        marks.append(pytest.mark.nightly)
    return pytest.param(page, id=name_of(page), marks=marks)


def can_run_here(page):
    """Where no kubelet can run, pages on real pods are left out, like the tests of `make pods`, which says why."""
    return is_runnable(page) and not ("pods" in needs(page) and unsupported())


@pytest.mark.parametrize("page", [case(page) for page in PAGES if can_run_here(page)])
def test_the_page_works_as_printed(page):
    # pytest's own directories have names that are too long for the path of a Unix socket.
    with skipping(), tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        run_page(page, Path(directory))
