"""The API reference lists every public name, and makes no other name public by accident."""

import re
from importlib import import_module

import pytest

from bluegreen.deprecated_names import RENAMED
from tests.manual import api_reference
from tests.manual.markdown import PAGES, blocks
from tests.manual.public_names import Name, current, public_names, summary


def listed():
    """Return the names that the committed pages describe or list."""
    sections = re.findall(r"^## `(\S+)`\n\n((?:\|.*\n)+)", api_reference.PAGE.read_text(), re.MULTILINE)
    rows = {Name(module, name) for module, table in sections for name in re.findall(r"^\| `(\w+)`", table, re.M)}
    return rows | set(api_reference.documented())


@pytest.mark.search
def test_the_page_of_low_level_names_is_current():
    assert api_reference.PAGE.read_text() == api_reference.render(), "run python -m tests.manual.api_reference"


def test_the_reference_has_exactly_the_public_names():
    assert listed() == public_names() | set(api_reference.documented())


def test_every_name_can_be_imported_without_a_deprecation_warning():
    assert [name for name in listed() if not hasattr(import_module(name.module), name.name)] == []


def test_every_name_has_a_docstring():
    assert sorted(str(name) for name in listed() if not summary(name)) == []


def test_every_page_starts_with_a_table_of_its_names():
    for name, page in api_reference.documented().items():
        row = rf"^\| `{re.escape(name.module)}` \|[^|]*`{name.name}`"
        assert re.search(row, page.read_text(), re.MULTILINE), name


def test_a_deprecated_name_is_listed_at_its_current_location():
    assert current("bluegreen.analysis:About") == Name("bluegreen.core.analysis", "RunContext")
    assert current("bluegreen.controller.queue:K") == Name("bluegreen.controller.runtime.workqueue", "K")
    assert all(f"| `{old.replace(':', '.')}` |" in api_reference.PAGE.read_text() for old in RENAMED)


def test_the_programs_of_the_manual_import_only_public_names():
    public = listed()
    modules = {name.module for name in public}
    code = "".join(block.body for page in PAGES for block in blocks(page.read_text()))
    imports = re.findall(r"^from (bluegreen\S*) import (\([^)]*\)|.*)", code, re.MULTILINE)
    used = {Name(module, name) for module, names in imports for name in re.findall(r"(?<!as )\b(?!as\b)\w+", names)}
    assert Name("bluegreen", "Engine") in used
    assert sorted(str(name) for name in used - public if str(name) not in modules) == []
