"""project.py: reads the version and the image's name from the files that define them."""
import pathlib
import re

SOURCE = pathlib.Path(__file__).resolve().parents[3]
UNPUBLISHED = "localhost/kofn"


def field(path: str, name: str) -> str:
    found = re.search(rf"""^{re.escape(name)} *["']?([^\s"'#]*)""", (SOURCE / path).read_text(), re.M)
    if not found:
        raise SystemExit(f"{path} has no line that begins with `{name}`")
    return found[1]


def version() -> str:
    own = field("CMakeLists.txt", "project(kofn VERSION")
    for name in ("version:", "appVersion:"):
        if (other := field("docker/helm/Chart.yaml", name)) != own:
            raise SystemExit(f"docker/helm/Chart.yaml has `{name} {other}`, but CMakeLists.txt has version {own}")
    return own


def repository() -> str:
    """The name must begin with a host, because containerd does not expand a short name when it loads an archive."""
    name = field("docker/helm/values.yaml", "  repository:") or UNPUBLISHED
    if not re.fullmatch(r"(localhost|[\w.-]+[.:]\w+)/[a-z0-9]+(([./]|__?|-+)[a-z0-9]+)*", name):
        raise SystemExit(f"docker/helm/values.yaml: image.repository is `{name}`, but must be HOST/PATH, in lower case "
                         "and without a tag")
    return name
