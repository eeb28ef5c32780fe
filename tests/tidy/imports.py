"""imports.py: checks the imports between the Python files of tests/ without running them, since most suites are slow.

Each imported module must exist and define each name that is taken from it, and no file may import a test.
"""
import ast
import functools
import pathlib
import sys

TESTS = pathlib.Path(__file__).resolve().parents[1]
FILES = sorted([*TESTS.rglob("*.py"), *TESTS.parent.glob("config/package/release/*.py")])
FOREIGN = {*sys.stdlib_module_names, "boto3", "botocore", "prometheus_client", "pytest", "s3tests", "yaml"}


@functools.cache
def nodes_of(path):
    return list(ast.walk(ast.parse(path.read_text())))


@functools.cache
def names_in(path):
    """Returns the names that a module defines or imports outside its functions and classes."""
    names, left = {"__file__"}, list(nodes_of(path)[0].body)
    for node in left:
        if isinstance(node, ast.FunctionDef | ast.ClassDef | ast.alias):
            names.add(getattr(node, "asname", None) or node.name)
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            names.add(node.id)
        else:
            left += ast.iter_child_nodes(node)
    return names


def fault_of(path, module, names):
    if module.startswith("test_"):
        return f"imports the test {module}; move what both need to the test bed"
    if module.partition(".")[0] in FOREIGN:
        return None
    found = [file for file in FILES if file.name == f"{module}.py"]
    found = [file for file in found if file.parent == path.parent and file != path] or found
    if not found:
        return f"there is no module {module}"
    missing = min(([name for name in names if name not in names_in(file)] for file in found), key=len)
    return f"{module} has no {', '.join(missing)}" if missing else None


def faults_in(path):
    nodes = nodes_of(path)
    attributes = [node for node in nodes if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name)]
    for node in nodes:
        if isinstance(node, ast.ImportFrom):
            yield node.lineno, fault_of(path, node.module, [alias.name for alias in node.names])
        elif isinstance(node, ast.Import):
            for alias in node.names:
                used = [n.attr for n in attributes if n.value.id == (alias.asname or alias.name)]
                yield node.lineno, fault_of(path, alias.name, used)


def main():
    assert fault_of(FILES[0], "wire", ["expect"]) is None
    assert all(fault_of(FILES[0], *wrong) for wrong in (("wire", ["expcet"]), ("wier", []), ("test_scrub", [])))
    faults = [f"{path}:{line}: {fault}" for path in FILES for line, fault in faults_in(path) if fault]
    print(*faults, f"{len(FILES)} files, {len(faults)} faults", sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
