"""follow.py [SCENE...]: runs the examples of Start, Deploy and Recover word for word, and checks what they promise.

The scenes play side by side, on the machines of lab.py. A scene does by itself only what a page says in prose, such as
mounting a disk. An example that is neither run nor named as skipped fails the test.
"""
import concurrent.futures
import itertools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import one_command
import one_host
import repairs
import second_site
from blocks import DOCS, examples
from lab import Lab, done, take

sys.path.append(str(DOCS.parent / "tests/proof"))
import netns

PARTS = ("start", "deploy", "recover")
ELSEWHERE = {"deploy/docker.md": "./run docker-test", "deploy/kubernetes.md": "./run helm-test",
             "deploy/minio-volume.md": "./run docker-test",
             "deploy/own-disks.md": "./run test -R import_own_disks",
             "deploy/from-minio.md": "./run docker-test", "deploy/proxies.md": "./run proof --only proxies",
             "deploy/import.md": "./run test -R import_minio"}
MACHINES = {one_host: "n1", repairs: "n1 n2 n3", second_site: "main backup", one_command: "n1 n2 n3 n4 n5 backup spare"}


def play(work, chosen):
    if why := netns.enter():
        print(f"skipped: {why}")
        return 77
    machines = {scene: names.split() for scene, names in MACHINES.items() if not chosen or scene.__name__ in chosen}
    assert len(machines) >= len(chosen), "there is no such scene"
    net, indexes = netns.Net(sum(map(len, machines.values()))), itertools.count()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        scenes = [pool.submit(scene.play, Lab(work, net, {name: next(indexes) for name in names}))
                  for scene, names in machines.items()]
    if failures := [scene.exception() for scene in scenes if scene.exception()]:
        raise ExceptionGroup("scenes have failed", failures)
    if chosen:
        return 0
    for page, test in ELSEWHERE.items():
        print(f"skipped: {page}, which `{test}` follows")
    for title in ("Downloads", "The archive", "The container image"):
        take("start/install.md", title)
    print("skipped: the downloads in start/install.md, which `./run dist-test` follows")
    pages = {f"{part}/{file.name}" for part in PARTS for file in (DOCS / part).iterdir()} - set(ELSEWHERE)
    left = {(page, text) for page in pages for text in examples(page)} - done
    assert not left, f"no step runs {left}"
    print(f"followed {len(pages)} pages")
    return 0


def main():
    if sys.argv[1:2] == ["--inside"]:
        return play(pathlib.Path(sys.argv[2]), sys.argv[3:])
    # Every process and mount ends with these namespaces. The shell is their init, which reaps the hosts.
    isolated = ["unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", '"$@"; exit $?', "sh"]
    if os.geteuid() or subprocess.run([*isolated, "grep", "-qw", "overlay", "/proc/filesystems"]).returncode:
        print("skipped: it needs root, namespaces and overlayfs")
        return 77
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix="kofn-manual-", dir="/var/tmp") as directory:
        work = pathlib.Path(directory)
        work.chmod(0o755)
        (work / "bin").mkdir()
        shutil.copyfile(os.environ["KOFN_BIN"], work / "bin/kofn")
        for file in ("config/package/setup.sh", "config/package/kofn.yaml", "tests/manual/stand_ins.py"):
            shutil.copy(DOCS.parent / file, work)
        (work / "share/kofn").mkdir(parents=True)
        shutil.copy(work / "kofn.yaml", work / "share/kofn")
        for name in ("apt", "systemctl"):
            (work / "bin" / name).write_text(f'#!/bin/sh\nexec "{sys.executable}" {work}/stand_ins.py {name} "$@"\n')
        for file in (work / "setup.sh", *(work / "bin").iterdir()):
            file.chmod(0o755)
        return subprocess.run([*isolated, sys.executable, "-B", __file__, "--inside", work, *sys.argv[1:]]).returncode


if __name__ == "__main__":
    sys.exit(main())
