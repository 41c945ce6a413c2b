"""Prints an HTML report as an SVG picture for the manual: python -m tests.manual.report_picture FILE.html HEIGHT."""

import re
import sys
from pathlib import Path

WIDTH = 860

page = Path(sys.argv[1]).read_text()
height = int(sys.argv[2])
style = re.search("<style>(.*)</style>", page, re.DOTALL)[1]
style = re.sub(r"(?ms)^@media.*?^}\n", "", style)  # the picture has one layout and one colour scheme
body = re.search("<main>.*</main>", page, re.DOTALL)[0].replace("<svg ", '<svg xmlns="http://www.w3.org/2000/svg" ')
sys.stdout.write(
    f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}">\n'
    f'<style>{style}</style>\n<rect width="100%" height="100%" fill="var(--page)"/>\n'
    f'<foreignObject width="100%" height="100%"><body xmlns="http://www.w3.org/1999/xhtml">{body}</body>'
    "</foreignObject>\n</svg>\n"
)
