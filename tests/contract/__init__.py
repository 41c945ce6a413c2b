"""Scenarios that are written once, and run in every mode. A fault that users can see gets its test here.

To add one, write an async function in a `test_*.py` file, and decorate it:

    @scenario()
    async def test_an_undo_brings_back_the_previous_build(shop: Shop) -> None:
        await shop.release("v1", "v2", scaleDownDelaySeconds=600)
        assert await shop.undo() == Exit.OK
        await shop.settle()
        assert shop.served == ["v1", "v2", "v1"]

Use only `Shop`. It acts as a user does, and shows only the world and the results, never the record. If it lacks an
action, add that to every class in `users`, with the call that users make in that mode. Add a fault to every world.
If a scenario cannot apply to a mode, pass `needs=` with a key of `modes.EXCLUSIONS`, which holds the reasons.

    mode          the user                                     the world
    machine       the CLI, `deploy_async`, `bluegreen serve`   real processes behind the proxy
    cluster       the same, with `--backend kubernetes`        the simulated cluster, in virtual time
    controller    the Rollout object, the CLI, `deploy_async`  the same
    engines       `Engines`                                    the same
    real-MODE     as in these three                            the real control plane

`make test` runs the three simulated modes. The others take real time, so they are nightly, unless `ci=` names them.
To run one mode: `pytest tests/contract -k "[controller"`.

Modules: `modes` (the decorator and the exclusions), `shop`, `manifest`, `users`, `world` (what both worlds offer),
`cluster_world`, `machine_world`, and `replica` (the program that runs on one machine).
"""
