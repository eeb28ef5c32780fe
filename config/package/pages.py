"""pages.py SHARE_DIR [EMULATOR] KOFN: writes the man pages and the completion for bash, zsh and fish.

All of it follows from `kofn help --json` and `kofn config fields --json`, so a new command needs no change here.
"""
import gzip
import json
import os
import pathlib
import re
import subprocess
import sys
import time
import types

OPTION = r"(?<![\w-])--[a-z][\w-]*"
FILES = [("/etc/kofn/kofn.yaml", "the configuration of the service"), ("/var/lib/kofn", "the state of the host"),
         ("/usr/share/doc/kofn/docs", "the manual; README.md is its index")]
CONFIGURATION = """The cluster keeps these fields, and `kofn config set` changes them; or each host has them in a file.
A variable KOFN_SECTION_FIELD overrides a field. Below, each field has its default, and [0] is an item of a list.
`kofn config check FILE` checks a file."""


def kofn(*args):
    return json.loads(subprocess.check_output([*sys.argv[2:], *args, "--json"]))


def roff(text):
    text = re.sub(OPTION, r"\\fB\g<0>\\fR", text.replace("\\", r"\e"))
    text = re.sub(r"`([^`]*)`", r"\\fB\1\\fR", text)
    return r"\&" + text.replace("-", r"\-").replace("'", r"\(aq")


def items(pairs):
    return "\n".join(f".TP\n{roff(term.strip())}\n{roff(text)}" for term, text in pairs)


def description(c):
    parts = [roff(c.about)] if c.about else []
    parts += [items((item["term"], item["text"]) for item in c.items)] if c.items else []
    parts += [f".PP\n{roff(note)}" for note in c.notes]
    parts += [".PP", ".nf", *map(roff, c.example.splitlines()), ".fi"] if c.example else []
    return "\n".join(parts)


def field_item(field):
    default = f": {field['default']}" if "default" in field else ""
    return f"`{field['name']}`{default}{' (required)' * field['required']}", f"{field['meaning']} ({field['range']})"


def page(name, section, summary, parts):
    date = time.strftime("%Y-%m-%d", time.gmtime(int(os.environ["SOURCE_DATE_EPOCH"])))
    text = f'.TH {name.upper()} {section} {date} kofn\n.nh\n.ad l\n.SH NAME\n{name} \\- {summary}\n'
    text += "".join(f".SH {title}\n{body}\n" for title, body in parts.items() if body)
    write(f"man/man{section}/{name}.{section}.gz", gzip.compress(text.encode(), mtime=0))


def man_pages(commands):
    page("kofn", 1, "an erasure-coded S3 object store", {
        "SYNOPSIS": roff("`kofn` COMMAND [ARGUMENT...]"),
        "COMMANDS": items((f"`kofn-{c.name}`(1)", c.summary) for c in commands),
        "FILES": items(FILES),
        "EXIT STATUS": "0 means done, 1 failed, and 2 refused or misused.",
        "SEE ALSO": roff("`kofn.yaml`(5)")})
    for c in commands:
        page(f"kofn-{c.name}", 1, c.summary, {"SYNOPSIS": "\n.br\n".join(map(roff, c.usage)),
                                              "DESCRIPTION": description(c), "SEE ALSO": roff("`kofn`(1)")})
    page("kofn.yaml", 5, "the configuration of kofn", {
        "DESCRIPTION": roff(CONFIGURATION), "FIELDS": items(map(field_item, kofn("config", "fields"))),
        "SEE ALSO": roff("`kofn`(1)")})


def shell_cases(commands):
    return "\n".join(f"    {c.name}) verbs='{' '.join(c.verbs)}' flags='{' '.join(c.options)}' ;;" for c in commands)


def bash(commands):
    return f"""_kofn() {{
  local word=${{COMP_WORDS[COMP_CWORD]}} verbs= flags= offer=
  case ${{COMP_WORDS[1]}} in
{shell_cases(commands)}
  esac
  if ((COMP_CWORD == 1)); then offer='{' '.join(c.name for c in commands)}'
  elif [[ $word == -* ]]; then offer=$flags
  elif ((COMP_CWORD == 2)); then offer=$verbs
  fi
  mapfile -t COMPREPLY < <(compgen -W "$offer" -- "$word")
}}
complete -o default -F _kofn kofn
"""


def zsh(commands):
    return f"""#compdef kofn
local verbs= flags=
case $words[2] in
{shell_cases(commands)}
esac
if ((CURRENT == 2)); then compadd {' '.join(c.name for c in commands)}
elif [[ $PREFIX == -* ]]; then compadd -- $=flags
elif ((CURRENT == 3)) && [[ -n $verbs ]]; then compadd -- $=verbs
else _files
fi
"""


def fish(commands):
    lines = ["function __kofn_after", '  string match -qr "^$argv" -- (string join " " -- (commandline -opc)[2..] "")',
             "end"]
    for c in commands:
        summary = c.summary.replace("'", r"\'")
        lines.append(f"complete -c kofn -f -n __fish_use_subcommand -a {c.name} -d '{summary}'")
        lines.append(f"complete -c kofn -n \"__kofn_after '{c.name} '\" {' '.join('-l ' + o[2:] for o in c.options)}")
        if c.verbs:
            lines.append(f"complete -c kofn -f -n \"__kofn_after '{c.name} \\$'\" -a '{' '.join(c.verbs)}'")
    return "\n".join(lines) + "\n"


def write(name, data):
    path = pathlib.Path(sys.argv[1], name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)


def main():
    commands = [types.SimpleNamespace(**{"about": "", "example": "", **c}) for c in kofn("help")]
    next(c for c in commands if c.name == "help").verbs = [c.name for c in commands]
    man_pages(commands)
    write("bash-completion/completions/kofn", bash(commands).encode())
    write("zsh/vendor-completions/_kofn", zsh(commands).encode())
    write("fish/vendor_completions.d/kofn.fish", fish(commands).encode())


if __name__ == "__main__":
    main()
