"""blocks.py: the manual's examples, and the parts that a program writes between `<!-- begin NAME` and its end."""
import pathlib
import re
import textwrap

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
COLUMNS_MAX = 120


def examples(page, title=None):
    """Returns the text of each fenced block that names its language, of the page or of one of its sections."""
    text = (DOCS / page).read_text()
    if title:
        text = text.split(f"\n## {title}\n")[1].split("\n## ")[0]
    found = [body for language, body in re.findall(r"^```(\w*)\n(.*?)^```$", text, re.M | re.S) if language]
    assert found or not title, f"docs/{page} has no example under {title}"
    return found


def with_token(example, host, printed):
    """Replaces TOKEN with the last one that was printed for that host. An invitation's has no comment."""
    if "kofn join TOKEN" not in example:
        return example
    return example.replace("TOKEN", re.findall(rf"kofn join (kofn-\S+) +(?:DRIVE|# on {host}$)", printed, re.M)[-1])


def split(page, name):
    found = re.fullmatch(rf"(.*<!-- begin {name}:[^\n]*\n)(.*)(<!-- end {name} -->.*)", (DOCS / page).read_text(), re.S)
    assert found, f"docs/{page} has no block {name}"
    return found.groups()


def read(page, name):
    return split(page, name)[1].strip()


def write(page, name, text):
    before, _, after = split(page, name)
    (DOCS / page).write_text(f"{before}\n{text}\n\n{after}")


def wrap(text, columns=COLUMNS_MAX):
    """Wraps a paragraph, or an item of a list."""
    return textwrap.fill(text, columns, subsequent_indent="  " if text.startswith("- ") else "",
                         break_long_words=False, break_on_hyphens=False)
