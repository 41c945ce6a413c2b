"""A metric provider that returns the number of items in stock.

It expects `GET URL/ITEM` to return `{"left": 7}` for a request with the right bearer token. `bluegreen lint` calls
`read_query` too, and reports each invalid field. `wanted=True` makes a field required. `self.answer` applies the same
timeout, size limit and error handling as the built-in providers. `parsing` turns an unexpected response into an error
that contains no secret.
"""

from collections.abc import Mapping
from typing import Any

from bluegreen.core.spec import SecretKeyRef
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, parsing


class Stock(HttpProvider):
    @staticmethod
    def read_query(fields: Fields) -> tuple[HttpRequest, SecretKeyRef]:
        request = HttpRequest(fields.address("url") / fields.text("item", wanted=True))
        key = fields.secret("key")
        fields.refuse_unknown()
        return request, key

    async def measure(self, query: Mapping[str, Any]) -> float:
        request, key = parse_query("stock", query, self.read_query)
        token = await self.secrets.read(key.name, key.key)
        reply = await self.answer(request, Access({"Authorization": f"Bearer {token}"}))
        with parsing(reply, "the stock server"):
            return float(reply.json()["left"])
