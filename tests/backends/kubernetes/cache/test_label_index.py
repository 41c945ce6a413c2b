"""The index by label says what a search through all objects would."""

from hypothesis import given
from hypothesis import strategies as st

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.cache.label_index import LabelIndex

NAMESPACES, LABELS = ("shop", "cart"), (None, "blue", "green")
OBJECTS = st.builds(CachedObject, *map(st.sampled_from, (NAMESPACES, "abc", LABELS)), st.just("{}"))


@given(st.lists(st.tuples(OBJECTS, st.booleans()), min_size=20))
def test_whatever_comes_changes_and_goes(changes: list[tuple[CachedObject, bool]]) -> None:
    index, there = LabelIndex(), dict[tuple[str, str], CachedObject]()
    for one, stays in changes:
        if before := there.pop((one.namespace, one.name), None):
            index.remove(before)
        if stays:
            index.add(there.setdefault((one.namespace, one.name), one))
        for namespace in NAMESPACES:
            for label in LABELS:
                found = [each for each in there.values() if (each.namespace, each.label) == (namespace, label)]
                assert list(index.of(namespace, label or "")) == found
