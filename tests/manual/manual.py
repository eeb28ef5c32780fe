"""manual.py FIELDS_PROGRAM [--write]: holds the manual against the code.

The tables of fields and the list of refused operations must be what the schema and the routes give; --write makes them
so. Every link, path and metric in the manual must exist. The index must name every page, the architecture every room,
and the reference every command and admin route. The pages in all folders but internals/ use the operator's words.
"""
import collections
import os
import re
import subprocess
import sys

import blocks

sys.path.extend(str(blocks.DOCS.parent / "tests" / folder) for folder in ("cluster/bed", "layers"))
sys.path.append(str(blocks.DOCS.parent / "config/package/release"))
import project
import rooms
import routes

ROOT = blocks.DOCS.parent
PROTOCOL_WORDS = re.compile(r"\b(?:slots?|tranches?|vot(?:es?|ing)|(?<!in a )rows?|level \d|epochs?|tombstones?)\b")
COMMIT = re.compile(r"\b(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{7}\b")


def image():
    version, repository = project.version(), project.repository()
    load = f"docker load -i kofn-{version}-image-amd64.oci.tar"
    if repository != project.UNPUBLISHED:
        load += f"\n# or: docker pull {repository}:{version}"
    return f"```sh\n{load}\ndocker tag {repository}:{version} kofn\n```"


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


def names_in_code(pattern, folder):
    return {name for file in (ROOT / folder).rglob("*.c") for name in re.findall(pattern, file.read_text())}


def page_faults(page, metrics):
    text = page.read_text()
    for path, anchor in re.findall(r"\]\(([^)#:]*)#?([^):]*)\)", text):
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            yield f"the link {path}#{anchor} leads nowhere"
    for path in re.findall(r"`((?:config|codec|storage|server|tests|docker)/[\w./-]*)`", text):
        if not (ROOT / path).exists():
            yield f"there is no {path}"
    yield from (f"there is no metric {name}" for name in re.findall(r"`(kofn_[a-z0-9_]+)[`{]", text)
                if name not in metrics)
    yield from (f"names the commit {commit}" for commit in COMMIT.findall(text))
    if "/admin/v1" in text and page.name != "admin.md":
        yield "names an admin route outside the reference"
    if page.parent.parent == blocks.DOCS and page.parent.name != "internals":
        prose = re.sub(r"```.*?```|`[^`]*`", "", text, flags=re.S)
        yield from (f"says `{word}` to an operator" for word in PROTOCOL_WORDS.findall(prose))
        if re.search(r"(?<!\.)\./run\b", re.sub(r"<!--.*", "", text)):
            yield "has a ./run line for an operator"


def omissions():
    commands = re.findall(r"^  (\w+)  ", subprocess.check_output([os.environ["KOFN_BIN"], "help"], text=True), re.M)
    for page, form, names in (
            ("README.md", "({}", {str(p.relative_to(blocks.DOCS)) for p in blocks.DOCS.rglob("*.md")} - {"README.md"}),
            ("internals/architecture.md", "`{}`", rooms.USES),
            ("reference/commands.md", "`kofn {}", commands),
            ("reference/admin.md", " {}", names_in_code(r'"(/(?:admin|health)/[\w/-]+)"', "server/admin"))):
        assert names, page
        text = (blocks.DOCS / page).read_text()
        yield from (f"docs/{page}: does not name {name}" for name in names if form.format(name) not in text)


def main():
    faults = []
    for page, name, text in (("reference/configuration.md", "fields", fields()),
                             ("start/install.md", "image", image()),
                             ("reference/s3.md", "refused", refused())):
        if "--write" in sys.argv:
            blocks.write(page, name, text)
        if blocks.read(page, name) != text:
            faults.append(f"{page}: the block `{name}` differs from the code; `./run docs` writes it")
    metrics = names_in_code(r"kofn_\w+", "server")
    for page in [*ROOT.glob("*.md"), *blocks.DOCS.rglob("*.md")]:
        faults += [f"{page.relative_to(ROOT)}: {fault}" for fault in page_faults(page, metrics)]
    faults += omissions()
    print("\n".join(faults) or "the manual agrees with the code")
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main())
