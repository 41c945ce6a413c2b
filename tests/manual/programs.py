"""Extracts the Python programs of the manual."""

from pathlib import Path

from tests.manual.markdown import PAGES, ROOT, blocks

GUIDES = [page for page in PAGES if page.parent.name in ("how-to", "tutorials") or page == ROOT / "README.md"]
EXAMPLE_FOLDERS = ("backend", "conformance", "plugins")
"""The folders in `examples/` that readers copy. Their modules import each other by their bare names."""
EXAMPLES = [path for folder in (".", *EXAMPLE_FOLDERS) for path in sorted((ROOT / "examples" / folder).glob("*.py"))]


def shop_operator() -> str:
    """Return the source of the shortest operator that the manual teaches."""
    return (ROOT / "examples" / "shop_operator.py").read_text()


def write_programs(folder: Path) -> list[Path]:
    """Write each program of the guides and the examples that uses bluegreen, with a package for each page."""
    sources = {}
    for path in EXAMPLES:
        package = path.parent.name if path.parent.name in EXAMPLE_FOLDERS else "example"
        sources[f"{package}/{path.name}"] = path.read_text().replace("\nfrom shop_", f"\nfrom {package}.shop_")
    for page in GUIDES:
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
