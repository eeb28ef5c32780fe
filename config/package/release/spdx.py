"""spdx.py: the SBOM of a download that bundles Debian packages. It is derived from the SBOM in kofn's own package."""
import json
import re
import urllib.parse
import uuid
from typing import Any

from debs import Package

PATH = "share/doc/kofn/kofn.spdx.json"


def element(package: Package) -> dict[str, Any]:
    source, _, source_version = package.fields.get("Source", package.name).rstrip(")").partition(" (")
    purl = (f"pkg:deb/debian/{urllib.parse.quote(package.name)}@{urllib.parse.quote(package.version)}"
            f"?arch={package.arch}&distro=debian-13&upstream={source}")
    return {"SPDXID": "SPDXRef-" + re.sub(r"[^A-Za-z0-9.]", "-", package.name), "name": package.name,
            "versionInfo": package.version, "supplier": "Organization: Debian", "downloadLocation": "NOASSERTION",
            "filesAnalyzed": False, "sourceInfo": f"built package from: {source} {source_version or package.version}",
            "externalRefs": [{"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl",
                              "referenceLocator": purl}]}


def document(name: str, kofn: Package, program_path: str, bundled: list[Package]) -> bytes:
    sbom = json.loads(kofn.files[f"usr/{PATH}"].data)
    packages = [sbom["packages"][0] | {"packageFileName": program_path}, *map(element, bundled)]
    links = [{"spdxElementId": sbom["SPDXID"], "relationshipType": "DESCRIBES", "relatedSpdxElement": package["SPDXID"]}
             for package in packages]
    links += [link for link in sbom["relationships"] if link["relationshipType"] == "BUILD_TOOL_OF"]
    packages += [package for package in sbom["packages"] if package["name"] == "gcc"]
    unique = uuid.uuid5(uuid.NAMESPACE_URL, json.dumps(packages))
    sbom |= {"name": name, "documentNamespace": f"https://spdx.org/spdxdocs/{name}-{unique}", "packages": packages,
             "relationships": links}
    return json.dumps(sbom, indent=2).encode() + b"\n"
