"""temporary.py: temporary keys from STS, as boto3, the AWS command line and minio-go get and use them.

It starts a host of its own, whose configuration has a provider."""
import contextlib
import json
import os
import pathlib
import sys

from cluster import Cluster
from kit import Client, Skip
from minio_go import MinioGo, build
from providers import Provider, SigningKey, add_providers, policy

HERE = pathlib.Path(__file__).parent


class TemporaryKeys(Client):
    tool, steps, modes = "openssl", ("host", "boto", "awscli", "minio_go"), ("healthy",)

    def __init__(self, kit):
        super().__init__(kit)
        self.stack = contextlib.ExitStack()

    def host(self):
        provider = Provider(SigningKey(self.kit.dir, "key", "RS256"))
        c = self.stack.enter_context(Cluster(self.kit.dir / "host", hosts=1, pool="1+0"))
        add_providers(c.hosts[0], {"name": "sso", "issuer": provider.issuer, "audiences": "kofn",
                                   "policy_claim": "policy"})
        c.start().make_bucket("box")
        self.env = self.kit.env(AWS_ACCESS_KEY_ID=c.access_key, AWS_SECRET_ACCESS_KEY=c.secret_key,
                                ENDPOINT=c.hosts[0].s3,
                                POLICY=policy("s3:*", ["arn:aws:s3:::box", "arn:aws:s3:::box/in/*"]),
                                WEB_TOKEN=provider.token(policy="readwrite"))

    def end(self):
        self.stack.close()

    def boto(self):
        self.kit.run(sys.executable, HERE / "temporary_steps.py", env=self.env)

    def awscli(self):
        def aws(*arguments, env=self.env, **kw):
            return self.kit.run("/usr/bin/aws", "--endpoint-url", env["ENDPOINT"], *arguments, env=env, **kw)

        if not os.path.exists("/usr/bin/aws"):
            raise Skip("awscli is not installed")
        role = "--role-arn", "arn:aws:iam::123456789012:role/any", "--role-session-name", "cli"
        web = "--web-identity-token", self.env["WEB_TOKEN"]
        for command in (["assume-role"], ["assume-role-with-web-identity", *web]):
            got = json.loads(aws("sts", *command, *role, "--policy", self.env["POLICY"]).out)["Credentials"]
            env = self.env | {"AWS_ACCESS_KEY_ID": got["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": got["SecretAccessKey"],
                              "AWS_SESSION_TOKEN": got["SessionToken"]}
            aws("s3", "cp", self.kit.file("small", 70_000), "s3://box/in/cli", env=env)
        assert json.loads(aws("sts", "get-caller-identity", env=env).out)["Arn"].endswith("/sso:1234/cli")

    def minio_go(self):
        if reason := MinioGo.lacking():
            raise Skip(reason)
        self.kit.run(build(self.kit, "temporary_steps.go"), env=self.env)


CLIENT = TemporaryKeys
