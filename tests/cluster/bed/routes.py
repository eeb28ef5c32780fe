"""routes.py: reads the server's own tables of S3 operations and bucket settings, so that a test leaves none out."""
import re

from cluster import SOURCE

ROW = re.compile(r'\{(GET|HEAD|PUT|POST|DELETE), (SERVICE|BUCKET|OBJECT),'
                 r'\s*(?:nullptr|"([\w-]+)"),\s*"(\w+)",([^{}]*)\}')
PATHS = {"SERVICE": "/", "BUCKET": "/{b}", "OBJECT": "/{b}/{k}"}


class Route:
    """`path` has {b} and {k} for bucket and key; `query` and `headers` are what selects the operation."""

    def __init__(self, method, resource, param, name, rest):
        self.method, self.path, self.name, self.offered = method, PATHS[resource], name, "NOT_BUILT" not in rest
        self.query = [(param, None)] if param else []
        if name.startswith("UploadPart"):
            self.query = [("partNumber", "1"), ("uploadId", "x")]
        self.headers = {h: "/signed/plain" for h in re.findall(r'"(x-amz-[\w-]+)"', rest)}


def table(path, name):
    return (SOURCE / "server" / "s3" / path).read_text().split(f" {name}[] = {{")[1].split("\n};")[0]


def setting_routes():
    text = table("meta/settings_table.c", "s3_settings_table")
    methods = {"get": "GET", "put": "PUT", "remove": "DELETE"}
    found = []
    for row in text.split(".sub_resource =")[1:]:
        for member, name in re.findall(r'\.(get|put|remove) =\s+\{"(\w+)"', row):
            rest = "NOT_BUILT" if member == "put" and ".parse =" not in row else ""
            found.append(Route(methods[member], "BUCKET", row.split('"')[1], name, rest))
    assert len(found) == text.count('"s3:') > 30, len(found)
    return found


def routes():
    text = table("routes.c", "routes")
    found = [Route(*row) for row in ROW.findall(text)]
    rows = re.findall(r"^ +\{[A-Z]+, (?:SERVICE|BUCKET|OBJECT),", text, re.M)
    assert len(found) == len(rows) > 50, (len(found), len(rows))
    settings = setting_routes()
    hidden = [r.name for r in found if any((r.path, r.query) == (s.path, s.query) for s in settings)]
    assert not hidden, f"a bucket setting hides these rows of routes.c: {hidden}"
    return found + settings
