"""The fingerprint of an image changes with its code, and not with the data that a program writes."""

import os

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.state import image_files
from bluegreen.backends.local.state.declarations import RevisionSettings


def write(path, text="new"):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


@pytest.fixture
def fingerprint(tmp_path):
    write(tmp_path / "app.py", "released")

    def scan(image="."):
        settings = RevisionSettings("", str(tmp_path), "", {}, {}, image_path=str(tmp_path / image))
        return image_files.scan_image(settings, local.place(tmp_path / "state", "shop"))[0]

    return scan


@pytest.mark.parametrize("name", ["app.py", "src/log/a.py", "app.db.js", "config/app.yaml", ".env", "\udcff"])
def test_code_counts_even_with_an_old_modification_time(fingerprint, tmp_path, name):
    before = fingerprint()
    write(tmp_path / name)
    os.utime(tmp_path / name, (1, 1))
    assert fingerprint() != before


@pytest.mark.parametrize(
    "name",
    [".git/HEAD", "a/__pycache__/b", "state/a", "shop.yaml", "secrets/a.env", "a/b.db-wal", "a.log.1", "uploads/a"],
)
def test_data_does_not_count(fingerprint, tmp_path, name):
    before = fingerprint()
    write(tmp_path / name)
    assert fingerprint() == before


def test_an_image_may_be_one_file_and_may_be_deleted(fingerprint, tmp_path):
    released = fingerprint("app.py")
    write(tmp_path / "app.py")
    changed = fingerprint("app.py")
    (tmp_path / "app.py").unlink()
    assert len({released, changed, fingerprint("app.py")}) == 3


def test_links_are_not_followed(fingerprint, tmp_path):
    (tmp_path / "v1").mkdir()
    (tmp_path / "v1" / "shared").symlink_to(tmp_path)
    before = fingerprint("v1")
    write(tmp_path / "app.py")
    assert fingerprint("v1") == before


def test_only_the_top_of_a_large_tree_is_read(fingerprint, tmp_path, monkeypatch):
    monkeypatch.setattr(image_files, "ENTRIES_MAX", 5)
    for number in range(5):
        write(tmp_path / "a" / str(number) / "deep.py")
    before = fingerprint()
    write(tmp_path / "a" / "4" / "deep.py", "changed")
    assert fingerprint() == before
    write(tmp_path / "app.py")
    assert fingerprint() != before
