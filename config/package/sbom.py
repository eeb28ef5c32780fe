"""sbom.py DOC_DIR VERSION COMPILER KOFN [SOURCE...]: writes kofn.spdx.json (SPDX 2.3) and the copyright file.

The parts are the shared libraries that the program KOFN names, in the versions that it was built with, and the packages
whose SOURCE files were compiled into it. The COMPILER is listed as the build tool.
"""
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
import urllib.parse
import uuid

COPYRIGHT = """Copyright the kofn maintainers.
kofn is under the Apache License, Version 2.0: /usr/share/common-licenses/Apache-2.0
"""


def output(*command):
    return subprocess.check_output(command, text=True, env=os.environ | {"LC_ALL": "C"}).strip()


def owner(path):
    """Returns the Debian package of a file, or None. dpkg knows some files by their names from before /usr/lib."""
    if not shutil.which("dpkg-query"):
        return None
    found = subprocess.run(["dpkg-query", "-S", path, path.removeprefix("/usr")], capture_output=True, text=True)
    names = re.findall(r"^(\S+): /", found.stdout, re.M)
    return names[0] if names else None


def element(name, **fields):
    return {"SPDXID": "SPDXRef-" + re.sub(r"[^A-Za-z0-9.]", "-", name), "name": name, "downloadLocation": "NOASSERTION",
            "filesAnalyzed": False, **fields}


def part(path):
    package = owner(os.path.realpath(path))
    if not package:
        return element(os.path.basename(path))
    name, version, arch, source = output(
        "dpkg-query", "-Wf", "${Package} ${Version} ${Architecture} ${source:Package}", package).split()
    purl = f"pkg:deb/debian/{name}@{urllib.parse.quote(version)}?arch={arch}&upstream={source}"
    return element(name, versionInfo=version, supplier="Organization: Debian", externalRefs=[
        {"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": purl}])


def build_tool(compiler: str) -> dict[str, object]:
    """The comment has the distributor's revision, as in "Debian 16.2.0-3"."""
    return element("gcc", versionInfo=output(compiler, "-dumpfullversion"),
                   comment=output(compiler, "--version").partition("\n")[0])


def document(version, program, shared, embedded, tool):
    digest = hashlib.sha256(pathlib.Path(program).read_bytes()).hexdigest()
    kofn = element("kofn", versionInfo=version, licenseDeclared="Apache-2.0", supplier="Organization: kofn maintainers",
                   packageFileName="bin/kofn", checksums=[{"algorithm": "SHA256", "checksumValue": digest}])
    links = {("SPDXRef-DOCUMENT", "DESCRIBES", kofn["SPDXID"])}
    links |= {(kofn["SPDXID"], "DYNAMIC_LINK", p["SPDXID"]) for p in shared}
    links |= {(kofn["SPDXID"], "STATIC_LINK", p["SPDXID"]) for p in embedded}
    links.add((tool["SPDXID"], "BUILD_TOOL_OF", kofn["SPDXID"]))
    packages = list({p["name"]: p for p in [kofn, *shared, *embedded, tool]}.values())
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(int(os.environ["SOURCE_DATE_EPOCH"])))
    name = uuid.uuid5(uuid.NAMESPACE_URL, json.dumps(packages))
    return {"spdxVersion": "SPDX-2.3", "dataLicense": "CC0-1.0", "SPDXID": "SPDXRef-DOCUMENT",
            "name": f"kofn-{version}", "documentNamespace": f"https://spdx.org/spdxdocs/kofn-{name}",
            "creationInfo": {"created": created, "creators": [f"Tool: kofn-sbom-{version}"]}, "packages": packages,
            "relationships": [{"spdxElementId": a, "relationshipType": how, "relatedSpdxElement": b}
                              for a, how, b in sorted(links)]}


def main(folder, version, compiler, program, *sources):
    needed = re.findall(r"\(NEEDED\).*\[(.*)\]", output("readelf", "-d", program))
    needed.append("libcurl.so.4")  # kofn loads it at its first use.
    # A cross compiler brings a C library of its own, but the program runs with the system's.
    system = pathlib.Path("/usr/lib", output(compiler, "-dumpmachine"))
    shared = [part(system / n if (system / n).exists() else output(compiler, f"-print-file-name={n}")) for n in needed]
    embedded = [part(source) for source in sources]
    out = pathlib.Path(folder)
    out.mkdir(parents=True, exist_ok=True)
    sbom = document(version, program, shared, embedded, build_tool(compiler))
    (out / "kofn.spdx.json").write_text(json.dumps(sbom, indent=2) + "\n")
    notices = [pathlib.Path("/usr/share/doc", p["name"], "copyright") for p in embedded]
    (out / "copyright").write_text(COPYRIGHT + "".join(
        f"\nThe program holds code of {n.parent.name}:\n\n{n.read_text()}" for n in notices if n.exists()))


if __name__ == "__main__":
    main(*sys.argv[1:])
