#!/usr/bin/env python3
"""layers.py: every include and every call follows the arrows of rooms.py, and the arrows form no circle.

  layers.py SOURCE_DIR [BUILD_DIR]   checks the rules on a tree of violations first, then on SOURCE_DIR
  layers.py --self-test              the first half only

Calls are read from the object files in BUILD_DIR, because a low header may declare what a higher room defines.
They also show the files of a room that call each other in a circle.
"""
import collections
import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile

import rooms

PRODUCT = ("config", "codec", "storage", "server")
TOP_FOLDERS = {*PRODUCT, "tests", "docker", "docs"}
TOP_FILES = {"README.md", "CHANGELOG.md", "LICENSE", "CMakeLists.txt", "run"}
# What .gitignore leaves out, for a tree that is no git checkout.
TOP_IGNORED = re.compile(r"^(build.*|dist|kofn\.env|\.cache|__pycache__)$")

# The object layer is driven by struct env and struct peer alone, so that it can be simulated; the
# codec works on memory alone.
IMPURE = re.compile(
    r"^(uv|lmdb|fcntl|unistd|time|netdb|pthread|threads|signal|poll|dirent)\.h$"
    r"|^sys/(socket|time|stat|uio|epoll|eventfd|mman|file|random|un|select|ioctl)\.h$|^(netinet|arpa|net|uv)/")
IMPURE_CALLS = re.compile(
    r"\b(clock_gettime|gettimeofday|time|clock|rand|rand_r|random|drand48|getrandom|getentropy|arc4random"
    r"|open|openat|socket|pthread_create|usleep|nanosleep|sleep)\s*\(")
SIMULATED = ("storage/object", "storage/maintain", "storage/protocol")
PURE = {("codec",): re.compile(IMPURE.pattern.replace("|pthread", "")), SIMULATED: IMPURE}
PURE_EXCEPTIONS = {"codec/xor/calibrate.c"}  # It needs a clock to measure the kernels.

# A new configuration field recompiles every file that includes config/config.h, so only these headers may.
CONFIG_HEADERS = {"config/schema.h", "server/rescue/rescue.h"}

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
INTERNAL = re.compile(r"[Ii]nternal to ([a-z/]+[a-z])/")


def inside(path, folders):
    return any(path.startswith(folder + "/") for folder in folders)


def may_use(path, target):
    room, other = os.path.dirname(path), os.path.dirname(target)
    return other == room or other in rooms.below(room)


def code_only(text):
    """The text with comments and literals blanked, lines kept."""
    pattern = r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\''
    return re.sub(pattern, lambda m: re.sub(r"[^\n]", " ", m.group()), text, flags=re.S)


def sources(root):
    for top in PRODUCT:
        for folder, _, names in os.walk(os.path.join(root, top)):
            for name in sorted(names):
                if name.endswith((".c", ".h")):
                    yield os.path.relpath(os.path.join(folder, name), root)


def top_entries(root):
    if os.path.exists(os.path.join(root, ".git")) and shutil.which("git"):
        done = subprocess.run(["git", "-C", root, "ls-files"], capture_output=True, text=True, check=False)
        if done.returncode == 0 and done.stdout:
            return sorted({line.split("/")[0] for line in done.stdout.splitlines()})
    return sorted(name for name in os.listdir(root) if not TOP_IGNORED.match(name))


def include_fault(root, path, quote, name):
    """Returns what is wrong with one include, or None."""
    if quote == '"':
        if not os.path.exists(os.path.join(root, name)):
            return f'includes "{name}", which is no path from the root'
        if not may_use(path, name):
            return f'includes "{name}" against the arrows'
        if name == "config/config.h" and path.endswith(".h") and path not in CONFIG_HEADERS:
            return f'includes "{name}": a header includes "config/base/config_types.h" instead'
        with open(os.path.join(root, name), encoding="utf-8") as f:
            internal = INTERNAL.search(re.sub(r"\n \*", "", f.read(4000)))
        if internal and not inside(path, [internal.group(1)]):
            return f'includes "{name}", which is internal to {internal.group(1)}/'
        return None
    if inside(name, PRODUCT):
        return f"includes <{name}>: our own headers stand in quotes"
    for pattern, allowed in rooms.LIBRARIES.items():
        if re.match(pattern, name) and not inside(path, allowed):
            return f"includes <{name}>: only {', '.join(allowed)} may"
    for folders, pattern in PURE.items():
        if inside(path, folders) and path not in PURE_EXCEPTIONS and pattern.match(name):
            return f"includes <{name}>: its room is pure of sockets, files, clocks and threads"
    return None


def file_faults(root, path):
    with open(os.path.join(root, path), encoding="utf-8") as f:
        text = f.read()
    for number, line in enumerate(text.split("\n"), 1):
        found = INCLUDE.match(line)
        fault = found and include_fault(root, path, found.group(1), found.group(2))
        if fault:
            yield f"{path}:{number}: {fault}"
    if inside(path, SIMULATED):
        for number, line in enumerate(code_only(text).split("\n"), 1):
            found = IMPURE_CALLS.search(line)
            # A member of that spelling is not the call.
            if found and not re.search(r"[.>]\s*$", line[:found.start()]):
                yield f"{path}:{number}: calls {found.group(1)}, but may use only struct env and struct peer"


def check(root):
    """Returns the faults of a tree as lines, and how many files were read."""
    faults = [f"{room}: is in a circle of arrows" for room in rooms.in_circles()]
    for entry in top_entries(root):
        folder = os.path.isdir(os.path.join(root, entry))
        if entry not in (TOP_FOLDERS if folder else TOP_FILES) and not entry.startswith("."):
            faults.append(f"{entry}: is none of the top-level entries that layers.py knows")
    paths = list(sources(root))
    for path in paths:
        room = os.path.dirname(path)
        faults += file_faults(root, path) if room in rooms.USES else [f"{path}: is in no room of rooms.py"]
    for path in glob.glob("**/*.c", root_dir=os.path.join(root, "tests/unit"), recursive=True):
        if os.path.dirname(path) not in rooms.USES:
            faults.append(f"tests/unit/{path}: its folder mirrors no room")
    return faults, len(paths)


def symbols(root, build):
    """Returns (source file, symbol, whether the file defines it) for the external symbols of kofn's libraries."""
    def newest_object(path):
        return max(glob.glob(f"CMakeFiles/kofn_*.dir/{path}.o", root_dir=build),
                   key=lambda name: os.path.getmtime(os.path.join(build, name)))

    programs = ("server/cmd/line/main.c", "config/package/release/launcher.c")
    objects = {newest_object(path): path for path in sources(root)
               if path.endswith(".c") and path not in programs and os.path.dirname(path) in rooms.USES}
    table = subprocess.check_output(["nm", "-APg", "--quiet", *objects], cwd=build, text=True)
    return [(objects[words[0][:-1]], words[1], words[2] not in "Uwv") for words in map(str.split, table.splitlines())]


def call_faults(table):
    homes = {symbol: path for path, symbol, defines in table if defines}
    return [f"{path}: uses {symbol} of {homes[symbol]} against the arrows" for path, symbol, defines in table
            if not defines and symbol in homes and not may_use(path, homes[symbol])] + [
        f"{path}: sends a request to a drive, which only storage/ may"
        for path, symbol, _ in table if symbol == "peer_send" and inside(path, ["server"])]


def circle_faults(table, folders):
    """Names each set of more than CIRCLE_FILES_MAX files in `folders` in which every file reaches every other."""
    homes = {symbol: path for path, symbol, defines in table if defines}
    calls = collections.defaultdict(set)
    for path, symbol, defines in table:
        if not defines and symbol in homes:
            calls[path].add(homes[symbol])
    reach = {path: rooms.below(path, calls) for path in set(homes.values()) if inside(path, folders)}
    circles = {tuple(sorted(other for other in reached if path in reach.get(other, ())))
               for path, reached in reach.items()}
    return [f"{len(circle)} files call each other in a circle: {' '.join(circle)}"
            for circle in sorted(circles) if len(circle) > rooms.CIRCLE_FILES_MAX] + [
        f"{folder}: is in SMALL_CIRCLES, but has no C file"
        for folder in folders if not any(inside(path, [folder]) for path in reach)]


def self_test():
    """Each violation alone, in a tree that is clean without it, must be found."""
    clean = {
        "config/base.h": "/* base.h */\n", "config/secret.h": "/* secret.h: Internal to config/. */\n",
        "config/settings.c": '#include "config/secret.h"\n#include <yaml.h>\n#include <unistd.h>\n',
        "config/config.h": "", "config/print.c": '#include "config/config.h"\n',
        "codec/codec.h": '#include "config/base.h"\n', "codec/xor/calibrate.c": "#include <time.h>\n",
        "storage/protocol/peer.h": '#include "codec/codec.h"\n/* time() and "rand()" in words are fine */\n',
        "storage/object/get.c": '#include "storage/protocol/peer.h"\nint x = env->time(env) + hedge_time(1);\n',
        "storage/drive/drive.c": '#include "storage/protocol/peer.h"\n#include <lmdb.h>\n',
        "storage/net/peer.h": '#include "storage/protocol/peer.h"\n#include <uv.h>\n',
        "server/cmd/main.c": '#include "storage/net/peer.h"\n', "CMakeLists.txt": "", "run": "",
        "tests/x.c": "",
    }
    violations = [
        ("config/a.c", '#include "codec/codec.h"\n', "against the arrows"),
        ("codec/a.c", '#include "storage/protocol/peer.h"\n', "against the arrows"),
        ("storage/object/a.c", '#include "storage/net/peer.h"\n', "against the arrows"),
        ("storage/drive/a.c", '#include "storage/net/peer.h"\n', "against the arrows"),
        ("storage/net/a.c", '  #  include "server/cmd/main.c"\n', "against the arrows"),
        ("codec/a.c", '#include "config/secret.h"\n', "internal to config/"),
        ("codec/a.h", '#include "config/config.h"\n', "config_types.h"),
        ("codec/a.c", '#include "codec.h"\n', "no path from the root"),
        ("codec/a.c", '#include "tests/x.c"\n', "against the arrows"),
        ("storage/object/a.c", "#include <uv.h>\n", "only storage/loop,"),
        ("storage/object/a.c", "#include <time.h>\n", "is pure of"),
        ("storage/object/a.c", "#include <sys/socket.h>\n", "is pure of"),
        ("storage/object/a.c", "#include <fcntl.h>\n", "is pure of"),
        ("storage/object/a.c", "int a = rand();\n", "calls rand"),
        ("storage/object/a.c", "clock_gettime(0, &t);\n", "calls clock_gettime"),
        ("codec/a.c", "#include <unistd.h>\n", "is pure of"),
        ("codec/a.c", "#include <time.h>\n", "is pure of"),
        ("server/cmd/a.c", "#include <lmdb.h>\n", "only storage/drive may"),
        ("storage/net/a.c", "#include <yaml.h>\n", "only config, server/catalog may"),
        ("storage/a.c", "", "is in no room"),
        ("storage/drive/a.c", '#include "storage/object/get.c"\n', "against the arrows"),
        ("server/s3/a.c", '#include "storage/net/peer.h"\n', "against the arrows"),
        ("config/base/a.c", '#include "config/settings.c"\n', "against the arrows"),
        ("config/a.c", "#include <codec/codec.h>\n", "stand in quotes"),
        ("tests/unit/misc/a_test.c", "", "mirrors no room"),
        ("utils/a.c", "", "none of the top-level entries"),
        ("notes.txt", "", "none of the top-level entries"),
    ]
    for path, text, want in [(None, "", None)] + violations:
        with tempfile.TemporaryDirectory(prefix="kofn-layers-") as root:
            tree = dict(clean)
            if path:
                tree[path] = text
            for name, content in tree.items():
                full = os.path.join(root, name)
                os.makedirs(os.path.dirname(full), exist_ok=True)
                with open(full, "w", encoding="utf-8") as f:
                    f.write(content)
            faults, _ = check(root)
            good = not faults if want is None else len(faults) >= 1 and all(
                path.split("/")[0] in fault for fault in faults) and any(want in fault for fault in faults)
            if not good:
                sys.exit("self-test: %s with %r: wanted %r, got %r" % (path, text, want, faults))
    assert rooms.in_circles({"a": ["b"], "b": ["c"], "c": ["a"], "d": ["a"]}) == ["a", "b", "c"]
    assert not call_faults([("config/a.c", "f", True), ("codec/a.c", "f", False)])
    assert call_faults([("config/a.c", "f", False), ("codec/a.c", "f", True)])
    assert call_faults([("server/admin/a.c", "peer_send", False)])
    for size in (rooms.CIRCLE_FILES_MAX, rooms.CIRCLE_FILES_MAX + 1):
        ring = [(f"codec/xor/{i}.c", f"f{(i + step) % size}", not step) for i in range(size) for step in (0, 1)]
        ring += [("codec/caller.c", "g", True), ("codec/caller.c", "f0", False), ("config/a.c", "h", True)]
        assert len(circle_faults(ring, ["codec"])) == (size > rooms.CIRCLE_FILES_MAX)
        assert not circle_faults(ring, ["config"]) and circle_faults(ring, ["server"])
    print("self-test: %d violations found, the clean tree passes" % len(violations))


def main():
    if len(sys.argv) not in (2, 3):
        sys.exit("usage: layers.py SOURCE_DIR [BUILD_DIR] | --self-test")
    self_test()
    if sys.argv[1] == "--self-test":
        return
    faults, count = check(sys.argv[1])
    if count == 0:
        sys.exit("no source file under %s" % sys.argv[1])
    if len(sys.argv) == 3:
        table = symbols(sys.argv[1], sys.argv[2])
        faults += call_faults(table) + circle_faults(table, rooms.SMALL_CIRCLES)
    for fault in faults:
        print(fault)
    print("%d files, %d faults" % (count, len(faults)))
    sys.exit(1 if faults else 0)


if __name__ == "__main__":
    main()
