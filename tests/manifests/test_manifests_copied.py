"""What a manifest brings along from where it was copied is named, with its place and a remedy."""

from pathlib import Path

import pytest

from bluegreen.manifests import ManifestError, load, read_text

MINIMAL = (Path(__file__).parents[2] / "examples" / "minimal.yaml").read_text()
DELETE = "delete the character, or replace it with a normal space"
NOTHING = "invisible zero width space (U+200B)"
SPACE = "invisible non-breaking space (U+00A0)"
WIDE = "\uff32\uff4f\uff4c\uff4c\uff4f\uff55\uff54"
FILL = "fill in the placeholder first, for example with envsubst < FILE | bluegreen lint -f -"
WAIT = "set autoPromotionEnabled: false to wait for approval, or autoPromotionSeconds: 60 to wait a minute"


@pytest.mark.parametrize(
    ("old", "new", "place", "message", "remedy"),
    [
        ("kind: Rollout", "kind:\u00a0Rollout", (3, 6), SPACE, DELETE),
        ("  name: shop\nspec", "  name: my\u00a0shop\nspec", (5, 11), SPACE, DELETE),
        ("  replicas: 2", "\u00a0\u00a0replicas: 2", (7, 1), SPACE, DELETE),
        ("  replicas: 2", "  replicas\u00a0: 2", (7, 11), SPACE, DELETE),
        ("  replicas: 2", "  replicas: 2\u00a0", (7, 14), SPACE, DELETE),
        ("image: shop:v1", "image: shop:v1\u200b", (16, 23), NOTHING, DELETE),
        (
            "# A minimal",
            "```yaml\n# A minimal",
            (1, 1),
            "a Markdown code fence is not valid in a manifest",
            "delete the opening and closing fences",
        ),
        ("# A minimal", "// A minimal", (1, 1), "YAML comments cannot start with //", "use # instead"),
        (
            "kind: Rollout",
            f"kind: {WIDE}",
            (3, 7),
            "this kind does not exist in apiVersion argoproj.io/v1alpha1",
            "did you mean Rollout?",
        ),
        (
            "activeService: shop",
            "activeService: ${APP}-active",
            (19, 22),
            "the placeholder ${APP} was not substituted",
            FILL,
        ),
        ("replicas: 2", "replicas: $REPLICAS", (7, 13), "the placeholder $REPLICAS was not substituted", FILL),
        (
            "  name: shop\nspec",
            "  name: <your-app>\nspec",
            (5, 9),
            "the placeholder <your-app> was not substituted",
            FILL,
        ),
        (
            "      activeService",
            "      pause: {duration: 0s}\n      activeService",
            (19, 7),
            "blueGreen has no pause field",
            WAIT,
        ),
        (
            "      activeService",
            "      stableService: shop\n      activeService",
            (19, 7),
            "blueGreen has no stableService",
            "use activeService",
        ),
    ],
)
def test_what_was_copied_is_named(old: str, new: str, place: tuple[int, int], message: str, remedy: str) -> None:
    with pytest.raises(ManifestError) as caught:
        load(MINIMAL.replace(old, new, 1), "shop.yaml")
    first = caught.value.problems[0]
    assert ((first.line, first.column), first.message, first.remedy) == (place, message, remedy)


def test_a_control_character_does_not_reach_the_terminal() -> None:
    with pytest.raises(ManifestError) as caught:
        load(MINIMAL.replace("  name: shop\nspec", '  name: "\\e[32mshop"\nspec'))
    assert caught.value.problems[0].message == "invisible character (U+001B)"
    assert "\x1b" not in str(caught.value)


def test_a_text_may_have_any_character_where_people_read_it() -> None:
    notes = "{one: 'dix\u00a0pour cent, ${APP}', other: dix\u00a0pour}"
    head = "  template:\n    metadata:\n"
    read = load(MINIMAL.replace(head, f"{head}      annotations: {notes}\n")).template["metadata"]["annotations"]
    assert read == {"one": "dix\u00a0pour cent, ${APP}", "other": "dix\u00a0pour"}


def test_a_field_given_twice_with_one_value_is_warned_of() -> None:
    loaded = read_text(MINIMAL.replace("  replicas: 2", "  replicas: 2\n  replicas: 2"))
    assert [one.message for one in loaded.warnings] == ["duplicate key, first defined on line 7"]
    assert loaded.rollouts == (load(MINIMAL),)
    with pytest.raises(ManifestError, match="duplicate key, first defined on line 7 with a different value"):
        load(MINIMAL.replace("  replicas: 2", "  replicas: 1\n  replicas: true"))
