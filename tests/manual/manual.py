"""manual.py FIELDS_PROGRAM [--write]: holds the manual against the code.

The tables of fields and the list of refused operations must be what the schema and the routes give; --write makes them
so. Every link and every path in the manual must exist, and the architecture must name every room.
"""
import collections
import re
import subprocess
import sys

import blocks

sys.path.extend(str(blocks.DOCS.parent / "tests" / folder) for folder in ("cluster", "layers"))
import rooms
import routes

ROOT = blocks.DOCS.parent


def fields():
    sections = collections.defaultdict(list)
    for line in subprocess.check_output([sys.argv[1]], text=True).splitlines():
        path, default, bounds, meaning = line.replace("[0]", "[]").split("\t")
        section, _, name = path.partition(".") if "." in path else ("The top level", "", path)
        head = f"| `{name}` | {default} |"
        # A meaning that is too long for the line goes on in a row of its own.
        meaning += f" ({bounds})" if bounds else ""
        first, *more = blocks.wrap(meaning, blocks.COLUMNS_MAX - len(head) - 3).split("\n")
        sections[section] += [f"{head} {first} |", *(f"| | | {rest} |" for rest in more)]
    return "\n\n".join("\n".join([f"### {section}", "", "| field | default | meaning |", "| --- | --- | --- |", *rows])
                       for section, rows in sections.items())


def refused():
    return blocks.wrap(", ".join(sorted({f"`{r.name}`" for r in routes.routes() if not r.offered})) + ".")


def anchors(page):
    titles = re.findall(r"^#+ (.*)", page.read_text(), re.M)
    return {re.sub(r"[^\w -]", "", title).lower().replace(" ", "-") for title in titles}


def page_faults(page):
    text = page.read_text()
    for path, anchor in re.findall(r"\]\(([^)#:]*)#?([^):]*)\)", text):
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            yield f"{page.name}: the link {path}#{anchor} leads nowhere"
    for path in re.findall(r"`((?:config|codec|storage|server|tests|docker)/[\w./-]*)`", text):
        if not (ROOT / path).exists():
            yield f"{page.name}: there is no {path}"


def main():
    faults = []
    for page, name, text in (("configure.md", "fields", fields()), ("s3.md", "refused", refused())):
        if "--write" in sys.argv:
            blocks.write(page, name, text)
        if blocks.read(page, name) != text:
            faults.append(f"{page}: the block `{name}` differs from the code; `./run docs` writes it")
    for page in [ROOT / "README.md", *blocks.DOCS.glob("*.md")]:
        faults += page_faults(page)
    overview = (blocks.DOCS / "architecture.md").read_text()
    faults += [f"architecture.md: does not name the room {room}" for room in rooms.USES if f"`{room}`" not in overview]
    print("\n".join(faults) or "the manual agrees with the code")
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main())
