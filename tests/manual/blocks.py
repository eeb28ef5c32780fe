"""blocks.py: the parts of the manual that a program writes, between `<!-- begin NAME: ... -->` and its end."""
import pathlib
import re
import textwrap

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
COLUMNS_MAX = 120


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
