"""waits.py SOURCE_DIR: only a function that is marked `_waits_` may call one (storage/fiber/fiber.h).

Calls through a pointer cannot be seen here. A wait outside a fiber breaks an invariant at run time.
"""
import re
import sys
from pathlib import Path

from tidy import FUNCTION, code_only

CALL = re.compile(r"(?<![\w.])(?<!->)([a-z]\w*)\(")
CLEANUP = re.compile(r"_cleanup_\((\w+)\)")


def functions(code):
    """Yields the words before a function's name, the name, the body and the line."""
    for found in FUNCTION.finditer(code):
        name = CALL.search(code, found.start(), found.start(1))
        if name:
            yield code[found.start():name.start()].split(), name[1], found[1], code.count("\n", 0, found.start()) + 1


def faults_of(texts):
    codes = {path: code_only(text) for path, text in texts.items()}
    defined = {path: list(functions(code)) for path, code in codes.items()}
    public = {name for path, found in defined.items() for words, name, _, _ in found
              if "_waits_" in words and ("static" not in words or path.endswith(".h"))}
    for path, found in defined.items():
        own = {name: "_waits_" in words for words, name, _, _ in found}
        for _, name, body, line in found:
            for called in sorted({*CALL.findall(body), *CLEANUP.findall(body)}):
                if not own[name] and own.get(called, called in public):
                    yield f"{path}:{line}: {name} calls {called}, but is not marked _waits_"
        if any(own.values()) and "_Thread_local" in codes[path] and path != "storage/fiber/fiber.c":
            yield f"{path}: has a thread-local variable, but a fiber can change its thread"
        if path.endswith(".h"):
            for declared in re.finditer(r"^(\w[^;(){}#]*?)\b(\w+)\(", codes[path], re.M):
                if declared[2] in public and "_waits_" not in declared[1]:
                    yield f"{path}: the declaration of {declared[2]} is not marked _waits_"


def self_test():
    clean = {"a.c": "_waits_ int nap(void) {\n}\n", "a.h": "_waits_ int nap(void);\n",
             "b.c": "static _waits_ void f(void) {\n  nap();\n}\nvoid g(void) {\n  start(f);\n  x->nap();\n}\n",
             "c.c": "static void nap(void) {\n}\nvoid h(void) {\n  nap();\n}\n"}
    assert not list(faults_of(clean))
    for path, text in (("a.h", "int nap(void);\n"), ("b.c", "static _Thread_local int n;\n"),
                       ("b.c", "void done(void) {\n  f();\n}\n"), ("b.c", "void done(void) {\n  if (!nap()) g();\n}\n"),
                       ("b.c", "void done(void) {\n  _cleanup_(nap) int n;\n}\n")):
        assert len(list(faults_of(clean | {path: clean[path] + text}))) == 1, text


def main():
    self_test()
    root = Path(sys.argv[1])
    paths = sorted(path for top in ("storage", "server") for path in (root / top).rglob("*.[ch]"))
    assert paths, root
    sys.exit("\n".join(faults_of({str(path.relative_to(root)): path.read_text() for path in paths})) or 0)


if __name__ == "__main__":
    main()
