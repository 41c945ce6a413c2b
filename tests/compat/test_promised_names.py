"""Everything in `public_names.txt` works, and nothing becomes public without a line there."""

import inspect
import warnings
from importlib import import_module
from pkgutil import resolve_name

from bluegreen.deprecated_names import RENAMED
from tests.compat import promised, surface
from tests.manual.api_reference import documented, shown_members
from tests.manual.public_names import ROOT, definition, members, offered_names, public_names, renamed_members


def exists(place):
    """Return True if a module, `module:name`, `module:Class.member` or `module:function(parameter=)` can be used."""
    path, _, parameter = place.removesuffix("=)").partition("(")
    module, _, attributes = path.partition(":")
    name, _, member = attributes.partition(".")
    try:
        value = getattr(import_module(module), name) if name else import_module(module)
    except (ImportError, AttributeError):
        return False
    if parameter:
        return parameter in inspect.signature(resolve_name(path)).parameters
    return not member or any(member in members(base) for base in value.__mro__)


def test_the_list_is_sorted_and_has_no_duplicates():
    assert promised.lines() == sorted(set(promised.lines()))


def test_every_name_and_member_exists_and_gives_no_warning():
    assert [place for place in promised.current() if not exists(place)] == []


def test_every_deprecated_name_and_its_successor_exist():
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        assert [place for pair in promised.deprecated().items() for place in pair if not exists(place)] == []


def test_a_missing_name_is_noticed():
    present = ["bluegreen:Engine.backend", "bluegreen:Rollout.replicas", "bluegreen:Engine(observers=)"]
    missing = ["bluegreen.canary", "bluegreen:Canary", "bluegreen:Engine.canary", "bluegreen:Engine(canary=)"]
    assert [place for place in present + missing if exists(place)] == present


def test_every_exported_released_or_documented_name_is_listed():
    places = {f"{module}:{name}" for module, name in offered_names() | documented().keys()}
    assert sorted(places - set(promised.current())) == []


def test_every_member_that_the_reference_shows_is_listed():
    shown = shown_members()
    assert {"bluegreen:Engine.apply", "bluegreen:Engine.backend", "bluegreen:Rollout.replicas"} <= shown
    assert sorted(shown - {*promised.current(), *promised.deprecated()}) == []


def test_the_deprecated_names_are_those_of_the_package():
    listed = promised.deprecated()
    renames = dict(RENAMED)
    owners = {str(definition(name)): ":".join(name) for name in sorted(public_names(), reverse=True)}
    renames |= {owners[owner] + old: owners[owner] + new for owner, old, new in renamed_members()}
    assert listed == renames


def test_a_release_is_recorded_from_the_list():
    assert surface.names(ROOT) == promised.module_level()
    assert {"bluegreen:Engine", "bluegreen.controller.queue:Turn"} <= set(promised.module_level())


def test_a_release_from_before_the_list_is_recorded_from_its_exports_and_its_manual(tmp_path):
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs" / "api.md").write_text("::: bluegreen.engine.clock.Clock\n")
    assert {"bluegreen:Engine", "bluegreen.engine.clock:Clock"} <= set(surface.names(tmp_path))
