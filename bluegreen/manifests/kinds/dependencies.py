"""Read the `after` list of a RolloutPolicy."""

from __future__ import annotations

from bluegreen.core.spec import Dependency
from bluegreen.manifests.schema.fields import Field
from bluegreen.manifests.schema.readers import host_name, name, text
from bluegreen.manifests.schema.table import FieldRow, Table, list_of, reads_table


@reads_table(
    FieldRow(
        "name",
        name,
        "The name of the rollout.",
        required=("a dependency needs the name of its rollout", "for example, write name: api"),
    ),
    FieldRow("namespace", host_name, "Its namespace.", default="the namespace of this rollout"),
    FieldRow("version", text, "The lowest acceptable value of its pod label app.kubernetes.io/version."),
    model=Dependency,
    description="A rollout whose old revision must be gone before this one is promoted.",
)
def _dependency(at: Field, table: Table) -> Dependency:
    if isinstance(at.value, str):
        at.type_error("a mapping", "write {name: NAME}")
    return Dependency(**table.attributes(table(at)))


dependencies = list_of(_dependency, indexed=True)
