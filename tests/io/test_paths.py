"""A path that is missing differs from one that cannot be examined."""

import errno

import pytest

from bluegreen.io.paths import exists, is_dir, is_file, matching


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        (".", (True, True, False)),
        ("file", (True, False, True)),
        *((name, (False, False, False)) for name in ("missing", "file/below", "loop", "nul\0")),
    ],
)
def test_the_kind_of_a_path(tmp_path, name, expected):
    (tmp_path / "file").touch()
    (tmp_path / "loop").symlink_to("loop")
    assert tuple(test(tmp_path / name) for test in (exists, is_dir, is_file)) == expected


def test_the_matching_entries_of_a_folder(tmp_path):
    for name in ("a.json", "a.txt"):
        (tmp_path / name).touch()
    assert [matching(tmp_path / name, "*.json") for name in (".", "missing")] == [[tmp_path / "a.json"], []]


@pytest.mark.parametrize("test", [exists, is_dir, is_file, lambda path: matching(path, "*")])
def test_another_error_is_raised(tmp_path, test):
    with pytest.raises(OSError, check=lambda error: error.errno == errno.ENAMETOOLONG):
        test(tmp_path / ("x" * 300))
