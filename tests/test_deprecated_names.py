"""Old import paths and old names keep working, and each use names its successor."""

import os
import shutil
import subprocess
import sys
import textwrap
from importlib import import_module
from inspect import signature
from pathlib import Path

import pytest

import bluegreen
from bluegreen import deprecated_names


def run(program, cwd=None):
    """Run a program in a new interpreter with Python's default warning filters, and return its stderr."""
    env = {name: value for name, value in os.environ.items() if name != "PYTHONWARNINGS"}
    command = [sys.executable, "-c", textwrap.dedent(program)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=150, cwd=cwd, env=env, check=False)
    assert done.returncode == 0, done.stderr
    return done.stderr


@pytest.mark.parametrize("successor", sorted(set(deprecated_names.RENAMED.values())))
def test_every_successor_exists(successor):
    module, _, name = successor.partition(":")
    assert not name or name.partition(".")[0] in vars(import_module(module))
    assert import_module(module).__name__ == module


def test_an_old_path_is_the_new_module_and_warns_once_at_the_import():
    stderr = run("""
        import bluegreen.record as old
        import bluegreen.record
        import bluegreen.core.record as new
        assert old is new and "Healthy" in dir(old)
    """)
    assert stderr == "<string>:2: DeprecationWarning: bluegreen.record is now bluegreen.core.record\n"


def test_a_star_import_provides_current_and_renamed_names():
    run("""
        from bluegreen.record import *
        from bluegreen.snapshot import *
        from bluegreen.analysis import *
        from bluegreen.controller.queue import *
        assert Healthy.__name__ == "Healthy"
        assert Trouble is ActionFailure and About is RunContext and Queue is WorkQueue
    """)


def test_patching_an_old_path_patches_the_code_that_runs():
    stderr = run("""
        from unittest import mock
        from bluegreen.core import commands
        with mock.patch("bluegreen.commands.abort") as patched:
            assert commands.abort is patched
        assert commands.abort is not patched
    """)
    assert "<string>:4: DeprecationWarning: bluegreen.commands is now bluegreen.core.commands" in stderr


def test_a_submodule_of_an_old_package_is_not_loaded_twice():
    run("""
        from bluegreen.spec.rollout import Rollout
        from bluegreen.backends.kubernetes.istio.router import IstioRouter
        import bluegreen
        from bluegreen.backends.kubernetes.routers import istio
        assert Rollout is bluegreen.Rollout and IstioRouter is istio.IstioRouter
    """)


def test_an_old_submodule_does_not_replace_a_function_of_the_same_name():
    run("""
        import bluegreen.analysis.verdict
        import bluegreen.decide
        from bluegreen.core.analysis import verdict
        assert callable(verdict) and callable(bluegreen.decide)
    """)


def test_an_old_module_is_an_attribute_of_its_package():
    stderr = run("""
        import bluegreen
        from bluegreen.backends import kubernetes
        assert bluegreen.record.Healthy is bluegreen.Healthy
        assert callable(kubernetes.api.connect)
    """)
    assert "<string>:4: DeprecationWarning: bluegreen.record is now bluegreen.core.record" in stderr
    assert "<string>:5: DeprecationWarning: bluegreen.backends.kubernetes.api is now" in stderr


def test_a_leftover_cache_folder_does_not_hide_an_old_path(tmp_path):
    shutil.copytree(Path(bluegreen.__file__).parent, tmp_path / "bluegreen")
    (tmp_path / "bluegreen" / "spec" / "__pycache__").mkdir(parents=True, exist_ok=True)
    run("import os, bluegreen; assert os.getcwd() in bluegreen.__file__; from bluegreen.spec import Rollout", tmp_path)


def test_a_module_that_never_existed_is_not_found():
    run("""
        try:
            import bluegreen.spec.nothing
        except ModuleNotFoundError:
            pass
        else:
            raise SystemExit("imported")
    """)


@deprecated_names.members(old_total="total", old_size="size")
class Basket:
    @deprecated_names.parameters(old_tax="tax")
    def total(self, *, tax=0):
        return 10 + tax

    @property
    def size(self):
        return 3


def test_an_old_member_works_and_warns():
    with pytest.warns(DeprecationWarning, match=r"Basket\.old_total is now Basket\.total"):
        assert Basket().old_total() == 10
    with pytest.warns(DeprecationWarning, match=r"Basket\.old_size is now Basket\.size"):
        assert Basket().old_size == 3


def test_an_override_of_an_old_member_is_what_the_library_calls():
    with pytest.warns(DeprecationWarning, match="old_total"):

        class Doubled(Basket):
            def old_total(self):
                return 2 * super().old_total()

    with pytest.warns(DeprecationWarning, match="old_total"):
        assert Doubled().total() == 20


def test_an_old_parameter_works_and_warns():
    with pytest.warns(DeprecationWarning, match=r"old_tax=\) is now Basket\.total\(tax=\)"):
        assert Basket().total(old_tax=1) == 11
    with pytest.raises(TypeError, match="both tax and its old name, old_tax"):
        Basket().total(old_tax=1, tax=2)
    assert list(signature(Basket().total).parameters) == ["tax", "old_tax"]
