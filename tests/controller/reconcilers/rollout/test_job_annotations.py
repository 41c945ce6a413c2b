"""Which Jobs a Rollout's hooks have begun is remembered on the Rollout itself."""

from __future__ import annotations

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, JOB, ROLLOUT, annotations_of
from bluegreen.backends.kubernetes.jobs import Jobs
from bluegreen.controller.reconcilers.rollout.job_annotations import JOBS_MAX, PREFIX, JobAnnotations
from tests.backends.kubernetes.jobs.support import rollout_in
from tests.backends.kubernetes.jobs.test_jobs import KEY, hook, outcome

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def test_a_job_that_is_gone_is_not_begun_again_and_no_config_map_is_made(
    api: Api, caches: Informers, namespace: str
) -> None:
    await api.create(ROLLOUT, namespace, {"metadata": {"name": "shop"}, "spec": {}})
    journal = JobAnnotations(api, ROLLOUT, namespace, "shop")
    jobs = Jobs(api, caches, rollout_in(namespace), journal)
    await jobs.start(KEY, hook("true"))
    name = (await outcome(jobs)).value["job"]
    await api.delete(JOB, namespace, name)
    await jobs.start(KEY, hook("true"))
    assert "was deleted before its result was read" in (await outcome(jobs)).error
    assert f"{PREFIX}{name}" in annotations_of(await api.get(ROLLOUT, namespace, "shop"))
    assert not [one for one in (await api.list(CONFIG_MAP, namespace))[0] if "jobs" in one["metadata"]["name"]]


async def test_the_newest_are_remembered_with_those_of_earlier_versions(api: Api, namespace: str) -> None:
    old = {"metadata": {"name": "bluegreen.jobs-shop"}, "data": {"before": "2020-01-01T00:00:00Z"}}
    await api.create(CONFIG_MAP, namespace, old)
    await api.create(ROLLOUT, namespace, {"metadata": {"name": "shop"}, "spec": {}})
    journal = JobAnnotations(api, ROLLOUT, namespace, "shop")
    for number in range(JOBS_MAX + 2):
        await journal.add(f"job-{number}", await journal.read())
    assert set(await journal.read()) == {"before", *(f"job-{number}" for number in range(2, JOBS_MAX + 2))}
