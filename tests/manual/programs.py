"""Extracts the Python programs of the manual."""

from pathlib import Path

from tests.manual.markdown import PAGES, ROOT, blocks

GUIDES = [page for page in PAGES if page.parent.name in ("how-to", "tutorials") or page == ROOT / "README.md"]


def shop_operator() -> str:
    """Return the source of the operator that the manual teaches."""
    page = ROOT / "docs" / "how-to" / "custom-controller.md"
    return next(block.body for block in blocks(page.read_text()) if block.title == "shop_operator.py")


def write_programs(folder: Path) -> list[Path]:
    """Write each program of the guides and the examples that uses bluegreen, with a package for each page."""
    sources = {f"example/{path.name}": path.read_text() for path in (ROOT / "examples").glob("*.py")}
    for page in (*GUIDES, ROOT / "docs" / "reference" / "custom-loops.md"):
        package = page.stem.replace("-", "_")
        programs = [block for block in blocks(page.read_text()) if block.language == "python"]
        for block in programs:
            source = block.body
            for module in {Path(other.title).stem for other in programs if other.title}:  # pages share file names
                source = source.replace(f"from {module} import ", f"from {package}.{module} import ")
            name = f"{package}/{Path(block.title or '').name}"
            sources[name if block.title and name not in sources else f"{package}/line_{block.line}.py"] = source
    for name, source in sources.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(source)
    return [folder / name for name, source in sources.items() if "bluegreen" in source]
