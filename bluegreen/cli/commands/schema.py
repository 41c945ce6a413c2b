"""`schema`: print the JSON Schema of the manifests."""

from __future__ import annotations

import json

import click

from bluegreen.manifests.json_schema import manifest_schema


@click.command("schema")
def schema() -> None:
    """Print a JSON Schema of the manifests, for completion in editors.

    The schema describes Rollouts, RolloutPolicies, analysis templates and Services, and accepts objects of all other
    kinds. It checks field names and types. Use `bluegreen lint` to check values and references too.

    See docs/reference/lint.md for the editor settings.

    Example: bluegreen schema | tee bluegreen.schema.json
    """
    click.echo(json.dumps(manifest_schema(), indent=2))
