"""npm_kit.py: the client libraries of Node.js."""
import functools
import json

import npm
from kit import ScriptClient

PACKAGES = ("@aws-sdk/client-s3", "@aws-sdk/lib-storage", "@aws-sdk/s3-request-presigner", "minio")


class NpmClient(ScriptClient):
    package = ""
    interpreter = tool = "node"

    @functools.cached_property
    def modules(self):
        return npm.install("s3", *PACKAGES)

    def more_env(self):
        return {"S3_MODULES": self.modules}

    def version(self):
        return json.loads((self.modules / self.package / "package.json").read_text())["version"]
