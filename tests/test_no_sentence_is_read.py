"""With every sentence of the record scrambled after each decision, a release does and reports exactly the same."""

import pytest

from bluegreen.core.events import events
from bluegreen.core.exit_code import Exit
from bluegreen.engine.events import Decided, SnapshotTaken
from bluegreen.notifications.policy.events import RecordChange, events_in
from tests.cli.in_memory import Machine, play
from tests.support.sentences import SCRAMBLED, deciding, scrambled
from tests.testing import soak


def steps_of(seed, *, scramble):
    """Return the time, actions, events and notifications of each decision, in a random release with random faults."""
    with deciding(scramble=scramble):
        trace = soak.draw_scenario(seed).play()
    observations = {}
    steps = []
    for moment in trace.moments:
        match moment.event:
            case SnapshotTaken():
                observations[moment.who] = moment.event
            case Decided(decision):
                seen = observations[moment.who]
                change = RecordChange(seen.rollout, seen.record, decision.record, seen.snapshot, seen.at, ("shop",))
                happened = scrambled(tuple(events(seen.record, decision.record)))
                steps.append((moment.at_s, decision.actions, happened, [sent.name for sent in events_in(change)]))
    assert (decision.record.phase.message == SCRAMBLED) == scramble
    return [step for step in steps if any(step[1:])]


@pytest.mark.parametrize("seed", [*range(3), *(pytest.param(seed, marks=pytest.mark.search) for seed in range(3, 40))])
def test_a_simulated_release_has_the_same_actions_and_events(seed):
    assert steps_of(seed, scramble=True) == steps_of(seed, scramble=False)


@pytest.mark.parametrize("scramble", [False, True])
def test_commands_have_the_same_exit_codes_and_retries(tmp_path, scramble):
    """Only an attempt that a stopped job has aborted is retried by the next job."""
    machine = Machine(tmp_path)
    script = [
        ("run shop:v1", Exit.OK, 1),
        ("run shop:v2", Exit.PAUSED, 2),
        ("abort", Exit.OK, 2),
        ("run shop:v2", Exit.DEGRADED, 2),
        ("retry", Exit.PAUSED, 3),
        ("promote", Exit.OK, 3),
        ("run shop:slow --timeout 5 --abort-on-stop", Exit.TIMED_OUT, 4),
        ("run shop:slow", Exit.PAUSED, 5),
        ("promote --full", Exit.OK, 5),
        ("undo", Exit.OK, 6),
    ]

    async def main():
        for line, code, attempt in script:
            command, *words = line.split()
            if command == "run":
                words[0] = "--file=" + machine.write(image=words[0], autoPromotionEnabled=False)
            said = await machine(command, *words)
            machine.worlds["shop"].set_ready_after("shop:slow", 20)
            assert (said.code, machine.worlds["shop"].record.attempt) == (code, attempt), f"{line}: {said.text}"

    with deciding(scramble=scramble):
        play(main(), machine)
    assert (machine.worlds["shop"].record.history[-1].why == SCRAMBLED) == scramble
