"""Commands warn if the files or the secrets of a revision have changed since its release."""

import json
import shlex
from contextlib import closing

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.state.store import StateStore
from tests.cli.one_machine.test_replica_secrets import CHANGED, FROM_SECRET, PASSWORD, save
from tests.cli.one_machine.test_revision_settings import COMMAND, get

pytestmark = [pytest.mark.real, pytest.mark.search]


@pytest.mark.nightly
def test_code_that_changes_in_place_is_reported_and_is_no_new_revision(cli, manifest, tmp_path, monkeypatch):
    code = tmp_path / "views.py"
    code.write_text("old")
    command = ["sh", "-c", f"test -e built.css || touch built.css; exec {shlex.join(COMMAND)}"]
    cli("run", "-f", manifest.write(".", command=command))
    revision = get(manifest, "/env")["BLUEGREEN_REVISION"]
    (tmp_path / "db.sqlite3").write_text("rows")
    file = manifest.write(".", command=command, replicas=2)
    assert cli("run", "-f", file).stderr == ""

    code.write_text("pulled")
    for words in (("run", "-f", file), ("restart",), ("set", "image", "shop", ".")):
        warnings = cli(*words).stderr
        assert (warnings.count(str(code)), warnings.count("bluegreen set image")) == (1, 1), words
    assert cli("set", "image", "shop", "shop:v2").stderr == ""
    monkeypatch.setenv("BLUEGREEN_BACKEND", "kubernetes")
    warnings = cli("undo", "--backend=local").stderr
    assert f"warning: {tmp_path}" in warnings
    assert str(code) in warnings
    assert "bluegreen set image --backend local" in warnings
    assert get(manifest, "/env")["BLUEGREEN_REVISION"] == revision


def test_a_revision_that_was_stored_without_a_fingerprint_gives_no_warning(cli, manifest):
    file = manifest.write(".", command=COMMAND)
    cli("run", "-f", file)
    with closing(StateStore(local.place(cli.state_dir, "shop"))) as store:
        [(revision, text)] = store.declarations().items()
        settings = json.loads(text)
        del settings["image_fingerprint"]
        store.set_declaration(revision, json.dumps(settings))
    assert cli("run", "-f", file).stderr == ""


def test_a_restart_warns_that_it_keeps_the_earlier_secret(cli, manifest, tmp_path):
    save(tmp_path / "secrets")
    cli("run", "-f", manifest.write(command=COMMAND, container=FROM_SECRET))
    assert cli("restart").stderr == ""
    save(tmp_path / "secrets", CHANGED)
    warnings = cli("restart").stderr
    assert warnings.count("Secret shop/PASSWORD") == 1
    assert (PASSWORD in warnings, CHANGED in warnings) == (False, False)
    assert get(manifest, "/env")["PASSWORD"] == PASSWORD
