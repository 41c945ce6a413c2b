"""A metric provider that calls Python functions, for programs that use bluegreen as a library.

Register the functions by name when you connect the metric providers:

    own = {"function": Function({"orders": orders_per_minute})}
    async with metrics.connect(rollout, workloads, own=own) as providers:

A metric selects a function with `name`, and its other fields become the function's argument. For example,
`provider: {function: {name: orders, shop: bern}}` calls `orders_per_minute({"shop": "bern"})`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from difflib import get_close_matches

from bluegreen.core.json_values import encoded
from bluegreen.core.spec import JSON
from bluegreen.errors import PermanentBackendError, Problem
from bluegreen.metrics.fields import Fields, refuse
from bluegreen.ports import NoData, Reading
from bluegreen.ports.functions import call_function

Measuring = Callable[[Mapping[str, JSON]], object]
"""A function or coroutine function that takes the query without `name`, and returns JSON, `NoData` or a `Reading`."""


class Function:
    """A metric provider that calls the function that a query names.

    A synchronous function runs in a thread, and runs to completion even if the measurement is cancelled.

    A `BackendError` from a function is passed on. For any other exception, only its type and location are reported,
    because its message may contain a secret.
    """

    def __init__(self, functions: Mapping[str, Measuring]) -> None:
        self._functions = dict(functions)

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """Call the named function. Raises `PermanentBackendError` for an unknown name or a result that is not JSON."""
        refuse("function", self.check(query))
        name = query["name"]
        if name not in self._functions:
            remedy = f"available: {', '.join(sorted(self._functions)) or 'none'}"
            raise PermanentBackendError("unknown function: no Python function has this name", remedy=remedy)
        argument = {key: value for key, value in query.items() if key != "name"}
        result = await call_function(name, self._functions[name], argument)
        try:
            encoded(result.result if isinstance(result, Reading | NoData) else result)
            encoded(result.labels if isinstance(result, Reading) else None, any_size=True)
        except ValueError as error:
            raise PermanentBackendError(
                f"the result of function {name} cannot be stored: {error}",
                remedy="make the function return a JSON-serializable value",
            ) from None
        return result

    def check(self, query: Mapping[str, JSON]) -> Sequence[Problem]:
        """Validate a query and return its problems."""
        fields = Fields(query, filled=False)
        name = fields.text("name", wanted=True)
        if name and name not in self._functions:
            near = get_close_matches(name, self._functions, n=1) or sorted(self._functions)
            fields.wrong("unknown function", f"available: {', '.join(near) or 'none'}", "name")
        return fields.problems
