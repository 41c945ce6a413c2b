"""An enum field of a spec class also accepts the string that a manifest would have. The code compares with `is`."""

import inspect
from datetime import UTC, datetime
from enum import StrEnum
from typing import get_args, get_type_hints

import attrs
import pytest

from bluegreen.core.restrictions.windows import closure
from bluegreen.core.spec import analysis, policy, rollout, windows
from bluegreen.core.spec.windows import Calendar, Window


def enum_fields():
    for module in (analysis, policy, rollout, windows):
        for _, cls in inspect.getmembers(module, attrs.has):
            if cls.__module__ != module.__name__ or cls is rollout.Rollout:
                continue
            for name, hint in get_type_hints(cls).items():
                for option in get_args(hint) if type(None) in get_args(hint) else (hint,):
                    if inspect.isclass(option) and issubclass(option, StrEnum):
                        yield pytest.param(attrs.fields_dict(cls)[name], option, id=f"{cls.__name__}.{name}")


@pytest.mark.parametrize(("field", "enum"), list(enum_fields()))
def test_a_string_becomes_the_member_with_that_value(field, enum):
    assert all(field.converter(member.value) is member for member in enum)
    assert field.converter(None) is None


@pytest.mark.parametrize("window", [Window("deny"), Window("allow", "0 9 * * sat", 3600)], ids=["deny", "allow"])
def test_a_window_whose_kind_is_a_string_holds_a_promotion(window):
    tuesday = datetime(2030, 1, 1, 12, tzinfo=UTC)
    assert closure([Calendar("office", (window,))], tuesday)
