"""Which ConfigMaps are versioned, and which revision they declare."""

from datetime import UTC, datetime

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP
from bluegreen.backends.kubernetes.workloads.config_keeper import ConfigKeeper
from bluegreen.backends.kubernetes.workloads.config_maps import VERSIONED, digest_of, is_versioned
from bluegreen.backends.kubernetes.workloads.release_hold import ReleaseHold
from bluegreen.backends.kubernetes.workloads.template_match import TemplateMatch
from bluegreen.core.record import Record
from bluegreen.testing import virtual_time
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.server import Server
from tests.support.worlds import rollout

CHART = {"metadata": {"annotations": {"checksum/config": "1"}}}
HELM = {"annotations": {"meta.helm.sh/release-name": "shop"}, "labels": {"app.kubernetes.io/instance": "shop"}}


@pytest.mark.parametrize("suffix", ["7k2t9f4bgh", "bdfghkmtcb", "3f2a91c0", "x1y2z3w4", "20240101", "0a1b2c3d4"])
def test_a_name_that_ends_in_a_hash_is_versioned(suffix):
    assert is_versioned({"metadata": {"name": f"shop-{suffix}"}}, rollout(), {})


@pytest.mark.parametrize("suffix", ["settings", "production", "postgres14", "k8sconfig", "3f2a91c", "3f2a91c0de1"])
def test_a_name_that_ends_in_a_word_is_shared(suffix):
    assert not is_versioned({"metadata": {"name": f"shop-{suffix}"}}, rollout(), {})


@pytest.mark.parametrize(
    ("metadata", "immutable", "application", "template", "expected"),
    [
        (HELM, False, "shop/shop", CHART, True),
        (HELM, False, "shop/shop", {}, False),
        (HELM, False, "", CHART, False),
        ({}, False, "shop/shop", CHART, False),
        ({}, False, "", CHART, True),
        ({}, True, "", {}, True),
        ({"annotations": {VERSIONED: "false"}}, True, "", CHART, False),
        ({"annotations": {VERSIONED: "False"}}, True, "", CHART, False),
        ({"annotations": {VERSIONED: "true"}}, False, "shop/shop", {}, True),
    ],
)
def test_a_config_map_is_versioned_if_its_user_has_shown_that(metadata, immutable, application, template, expected):
    config_map = {"metadata": {"name": "config", **metadata}, "immutable": immutable}
    assert is_versioned(config_map, evolve(rollout(), _application=application), template) is expected


def test_the_clusters_root_certificate_is_shared():
    assert not is_versioned({"metadata": {"name": "kube-root-ca.crt"}}, rollout(), CHART)


def test_the_digest_covers_binary_data_and_not_how_a_file_spells_it():
    stored = {"data": {"a": ""}, "binaryData": {"b": "AAAABBBB"}}
    assert digest_of({"data": {"a": None}, "binaryData": {"b": "AAAA\nBBBB\n"}}) == digest_of(stored)
    assert digest_of({**stored, "binaryData": {"b": "AAAA"}}) != digest_of(stored)


def test_a_release_whose_hooks_started_before_the_upgrade_keeps_its_id_until_a_value_changes():
    template = {**CHART, "spec": {"volumes": [{"configMap": {"name": "config"}}]}}
    before = TemplateMatch(template, ()).revision(None)
    record = evolve(Record.new(datetime(2026, 1, 1, tzinfo=UTC)), current=before)

    async def load():
        return record

    async def main():
        api = SimulatedApi(Server())
        keeper = ConfigKeeper(api, None, ReleaseHold())
        for value in ("a", "a", "b"):
            await api.apply(CONFIG_MAP, "default", "config", {"metadata": {"name": "config"}, "data": {"x": value}})
            match = await TemplateMatch.read(api, rollout(), template, ())
            declared = await keeper.declared(rollout(), match, record)
            assert (declared == before) is (value == "a")
            await keeper.sync(rollout(), match, declared, None, load)

    virtual_time.run(main())
