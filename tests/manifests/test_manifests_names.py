"""Which names are taken, and what is said of one that is too long."""

import pytest
from attrs import evolve

from bluegreen.backends import kubernetes, local
from bluegreen.core.spec import Rollout
from bluegreen.manifests import ManifestError, load, read_text
from tests.manifests.problems import mentions, refused
from tests.manifests.test_manifests_analysis import ROLLOUT

LONG = "a" * 64
LONGEST = "a" * 253


def named(name: str, template: str = "up") -> str:
    """A rollout of this name, with an analysis by a template of that one."""
    analysis = f"        templates: [{{templateName: {template}}}]\n"
    kind = "---\napiVersion: argoproj.io/v1alpha1\nkind: AnalysisTemplate\n"
    metrics = "{metrics: [{name: up, successCondition: result == 1, provider: {web: {url: 'http://shop/'}}}]}"
    text = ROLLOUT.replace("{name: shop,", f"{{name: {name},", 1) + analysis
    return f"{text}{kind}metadata: {{name: {template}}}\nspec: {metrics}\n"


@pytest.mark.parametrize("name", [LONG, LONGEST, f"{LONG}.{LONG}"])
def test_a_name_as_long_as_a_cluster_takes_is_taken(name: str) -> None:
    rollout = load(named(name, name))
    assert rollout.name == name
    assert rollout.strategy.pre_promotion_analysis is not None


def test_a_longer_one_is_refused_with_its_length_and_the_most() -> None:
    with refused("metadata.name | 253 | 254"):
        load(named(f"{LONGEST}a"))


def test_services_and_namespaces_have_shorter_names() -> None:
    with refused("activeService | 63 | 64"):
        load(named("shop").replace("activeService: shop", f"activeService: {LONG}"))
    with refused("metadata.namespace | 63 | 64", others=True):
        load(named("shop").replace("{name: shop,", f"{{name: shop, namespace: {LONG},", 1))


def renamed(name: str) -> Rollout:
    return evolve(load(named("shop")), name=name)


def test_a_rollout_in_a_cluster_has_a_name_that_a_label_can_have() -> None:
    (problem,) = (one for one in kubernetes.check(renamed(LONG))[0] if one.path == ("metadata", "name"))
    assert mentions(problem.message, "64", "63")
    assert not [one for one in kubernetes.check(renamed(LONG[1:]))[0] if one.path == ("metadata", "name")]


def test_a_rollout_on_one_machine_has_a_name_that_a_folder_can_have() -> None:
    """The folder is called `default.NAME`, and a file's name has 255 bytes at most."""
    (problem,) = (one for one in local.check(renamed("a" * 248))[0] if one.path == ("metadata", "name"))
    assert mentions(problem.message, "248", "247")
    assert not [one for one in local.check(renamed("a" * 247))[0] if one.path == ("metadata", "name")]


def test_yaml_has_no_surrogate_pairs_as_in_kubectl() -> None:
    with pytest.raises(ManifestError) as caught:
        read_text('kind: Rollout\nrocket: "\\ud83d\\ude80"\n')
    (problem,) = caught.value.problems
    assert (problem.line, problem.column) == (2, 12)
    assert problem.remedy
