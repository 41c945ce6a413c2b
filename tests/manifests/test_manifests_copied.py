"""What a manifest brings along from where it was copied is named, with its place and a remedy."""

from pathlib import Path

import pytest

from bluegreen.manifests import ManifestError, load, read_text
from tests.manifests.problems import assert_exactly, matches, refused

MINIMAL = (Path(__file__).parents[2] / "examples" / "minimal.yaml").read_text()
WIDE = "\uff32\uff4f\uff4c\uff4c\uff4f\uff55\uff54"


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("kind: Rollout", "kind:\u00a0Rollout", "3:6 | U+00A0"),
        ("  name: shop\nspec", "  name: my\u00a0shop\nspec", "5:11 metadata.name | U+00A0"),
        ("  replicas: 2", "\u00a0\u00a0replicas: 2", "7:1 | U+00A0"),
        ("  replicas: 2", "  replicas\u00a0: 2", "7:11 spec[replicas\u00a0] | U+00A0"),
        ("  replicas: 2", "  replicas: 2\u00a0", "7:14 spec.replicas | U+00A0"),
        ("image: shop:v1", "image: shop:v1\u200b", "16:23 image | U+200B"),
        ("# A minimal", "```yaml\n# A minimal", "1:1 | Markdown"),
        ("# A minimal", "// A minimal", "1:1 [// A minimal rollout] | // | #"),
        ("kind: Rollout", f"kind: {WIDE}", "3:7 kind | Rollout"),
        ("activeService: shop", "activeService: ${APP}-active", "19:22 activeService | ${APP} | envsubst"),
        ("replicas: 2", "replicas: $REPLICAS", "7:13 spec.replicas | $REPLICAS | envsubst"),
        ("  name: shop\nspec", "  name: <your-app>\nspec", "5:9 metadata.name | <your-app> | envsubst"),
        (
            "      activeService",
            "      pause: {duration: 0s}\n      activeService",
            "19:7 pause | autoPromotionEnabled",
        ),
        ("      activeService", "      stableService: shop\n      activeService", "19:7 stableService | activeService"),
    ],
)
def test_what_was_copied_is_named(old: str, new: str, expected: str) -> None:
    with pytest.raises(ManifestError) as caught:
        load(MINIMAL.replace(old, new, 1), "shop.yaml")
    assert_exactly(caught.value.problems[:1], expected)


def test_a_control_character_does_not_reach_the_terminal() -> None:
    with pytest.raises(ManifestError) as caught:
        load(MINIMAL.replace("  name: shop\nspec", '  name: "\\e[32mshop"\nspec'))
    assert matches(caught.value.problems[0], "metadata.name | U+001B")
    assert "\x1b" not in str(caught.value)


def test_a_text_may_have_any_character_where_people_read_it() -> None:
    notes = "{one: 'dix\u00a0pour cent, ${APP}', other: dix\u00a0pour}"
    head = "  template:\n    metadata:\n"
    read = load(MINIMAL.replace(head, f"{head}      annotations: {notes}\n")).template["metadata"]["annotations"]
    assert read == {"one": "dix\u00a0pour cent, ${APP}", "other": "dix\u00a0pour"}


def test_a_field_given_twice_with_one_value_is_warned_of() -> None:
    loaded = read_text(MINIMAL.replace("  replicas: 2", "  replicas: 2\n  replicas: 2"))
    assert_exactly(loaded.warnings, "8:3 spec.replicas | 7")
    assert loaded.warnings[0].rule == "given-twice"
    assert loaded.rollouts == (load(MINIMAL),)
    with refused("8:3 spec.replicas | 7"):
        load(MINIMAL.replace("  replicas: 2", "  replicas: 1\n  replicas: true"))
