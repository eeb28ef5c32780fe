"""routes.py: the server's own table of S3 operations (server/s3/routes.c), so that a test leaves none out."""
import os
import pathlib
import re

SOURCE = pathlib.Path(os.environ.get("KOFN_SOURCE_DIR", pathlib.Path(__file__).resolve().parent.parent.parent))
ROW = re.compile(r'\{(GET|HEAD|PUT|POST|DELETE), (SERVICE|BUCKET|OBJECT),\s*(?:NULL|"([\w-]+)"),\s*"(\w+)",([^{}]*)\}')
PATHS = {"SERVICE": "/", "BUCKET": "/{b}", "OBJECT": "/{b}/{k}"}


class Route:
    """`path` has {b} and {k} for bucket and key; `query` and `headers` are what selects the operation."""

    def __init__(self, method, resource, param, name, rest):
        self.method, self.path, self.name, self.offered = method, PATHS[resource], name, "NOT_BUILT" not in rest
        self.query = [(param, None)] if param else []
        if name.startswith("UploadPart"):
            self.query = [("partNumber", "1"), ("uploadId", "x")]
        self.headers = {h: "/signed/plain" for h in re.findall(r'"(x-amz-[\w-]+)"', rest)}


def routes():
    text = (SOURCE / "server" / "s3" / "routes.c").read_text()
    found = [Route(*row) for row in ROW.findall(text)]
    rows = re.findall(r"^ +\{[A-Z]+, (?:SERVICE|BUCKET|OBJECT),", text, re.M)
    assert len(found) == len(rows) > 80, (len(found), len(rows))
    return found
