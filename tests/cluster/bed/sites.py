"""sites.py: remotes and rules of replication, a link that can be cut, and a walk that compares two stores."""
import contextlib
import hashlib
import json
import re
import socket
import threading
import time
import xml.sax.saxutils

from cluster import Cluster, free_ports
from program import kofn
from wire import CLUSTERS, eventually, running


def remote(name, c, **fields):
    """The entry of `remotes` for the root of a cluster."""
    return {"name": name, "url": c.hosts[0].s3, "access_key": c.access_key, "secret_key": c.secret_key} | fields


def status_check(c, ends=0):
    """Returns the line of `kofn status --check`, which has only the most pressing problem. Replication writes in the
    background, and a write that its last drive is still syncing comes first, so such a line is passed over."""
    def line():
        return "lacks some of its data" not in (said := kofn(c, "status", "--check", ends=None)) and said

    assert (said := eventually("every drive has every write", line)).returncode == ends, said
    return said


def add_remotes(c, *remotes):
    for host in c.hosts:
        host.config.write_text(f"{host.config.read_text()}remotes: {json.dumps(remotes, default=str)}\n")


def rule(to, prefix="", more=""):
    return (f"<Rule><Status>Enabled</Status><Filter><Prefix>{xml.sax.saxutils.escape(prefix)}</Prefix></Filter>{more}"
            f"<Destination><Bucket>arn:aws:s3:::{to}</Bucket></Destination></Rule>")


def set_rules(c, bucket, *rules, **options):
    return c.request("PUT", f"/{bucket}?replication",
                     f"<ReplicationConfiguration>{''.join(rules)}</ReplicationConfiguration>", **options)


def targets(host, bucket):
    return host.admin_json(f"/admin/v1/replication?bucket={bucket}")["targets"]


def request_rest(source, data):
    """Returns the whole request that begins with `data`."""
    def is_whole():
        head, end, body = data.partition(b"\r\n\r\n")
        length = re.search(rb"(?im)^content-length: *(\d+)", head)
        return end and len(body) >= (int(length[1]) if length else 0)
    while not is_whole() and (more := source.recv(1 << 18)):
        data += more
    return data


class Link:
    """Carries TCP to the first of some ports on loopback that answers. While it is cut, it resets all connections."""

    def __init__(self, ports):
        self.ports, self.is_cut, self.open = ports, False, set()
        self.denied = None  # A request with these bytes gets the status `denial`.
        self.denial = b"403 Forbidden"
        self.dropped = None  # A request with these bytes ends its connection.
        self.delayed = None  # The next request that begins with these bytes ends its connection, and is kept in `late`.
        self.late = None
        self.slowed, self.slowed_s = None, 0  # A request with these bytes takes so much longer.
        self.header = b""  # This line, or this function's result, is added to each answer with the status 200.
        self.listener = socket.create_server(("127.0.0.1", free_ports(1)[0]), backlog=512)
        self.url = "http://{}:{}".format(*self.listener.getsockname())
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.connect, args=[self.listener.accept()[0]], daemon=True).start()

    def connect(self, near):
        with near:
            for port in () if self.is_cut else self.ports:
                with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as far:
                    self.open.add(near)
                    back = threading.Thread(target=self.carry, args=[far, near], daemon=True)
                    back.start()
                    self.carry(near, far)
                    back.join()
                    self.open.discard(near)
                    return

    def carry(self, source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(1 << 18)) and not self.is_cut:
                if self.dropped and self.dropped in data:
                    break
                if self.delayed and data.startswith(self.delayed):
                    self.delayed, self.late = None, request_rest(source, data)
                    break
                if self.denied and self.denied in data:
                    source.sendall(b"HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % self.denial)
                    break
                if self.slowed and self.slowed in data and not data.startswith(b"HTTP/"):
                    time.sleep(self.slowed_s)
                if self.header and data.startswith(b"HTTP/1.1 200"):
                    header = self.header() if callable(self.header) else self.header
                    data = data.replace(b"\r\n", b"\r\n" + header + b"\r\n", 1)
                sink.sendall(data)
        for end in (source, sink):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def deliver_late(self):
        """Sends the request that was kept, and returns the status of its answer."""
        with socket.create_connection(("127.0.0.1", self.ports[0]), timeout=60) as far:
            far.sendall(self.late)
            self.late = None
            return int(far.makefile("rb").readline().split()[1])

    @contextlib.contextmanager
    def cut(self):
        self.is_cut = True
        try:
            yield
        finally:
            self.is_cut = False

    def close(self):
        self.is_cut = True
        for end in (self.listener, *self.open):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        self.listener.close()


@contextlib.contextmanager
def linked(work, buckets, **fields):
    """Yields two clusters of one host, and the link to the remote `far`. The buckets have versions only there."""
    with running("1 host") as far, Cluster(work / "near", **CLUSTERS["1 host"]) as c, \
            contextlib.closing(Link([far.hosts[0].s3_port])) as link:
        add_remotes(c, remote("far", far, url=link.url, **fields))
        c.start()
        for bucket in buckets:
            c.make_bucket(bucket)
            kofn(far, "bucket", "create", bucket, "--versioning")
        yield c, far, link


def client(url, access_key, secret_key, attempts=1):
    import boto3  # Only some tests need it.
    import botocore.config

    config = botocore.config.Config(retries={"total_max_attempts": attempts}, proxies={})
    return boto3.session.Session().client("s3", endpoint_url=url, aws_access_key_id=access_key, region_name="us-east-1",
                                          aws_secret_access_key=secret_key, config=config)


def client_of(c, host=0, attempts=5):
    return client(c.hosts[host].s3, c.access_key, c.secret_key, attempts)


def walk(s3, bucket, exact=True):
    """Returns {key: [what each version is, newest first]}, by boto3 alone. `exact` adds what only a kofn keeps."""
    found = {}
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket):
        for listed in page.get("DeleteMarkers", []):
            found.setdefault(listed["Key"], []).append((listed, {"marker": True}))
        for listed in page.get("Versions", []):
            place = {"Bucket": bucket, "Key": listed["Key"], "VersionId": listed["VersionId"]}
            got = s3.get_object(**place)
            facts = {name: got.get(name) for name in (
                "ContentType", "CacheControl", "ServerSideEncryption", "ObjectLockMode", "ObjectLockRetainUntilDate",
                "ObjectLockLegalHoldStatus", *["ETag"] * exact)}
            if "x-kofn-encrypted-by-default" in got["ResponseMetadata"]["HTTPHeaders"]:
                facts["ServerSideEncryption"] = None  # Each side has its own default.
            facts["metadata"] = {k.lower(): v for k, v in got["Metadata"].items() if exact or "kofn" not in k.lower()}
            facts["bytes"] = hashlib.sha256(got["Body"].read()).hexdigest()
            tags = s3.get_object_tagging(**place)["TagSet"] if got.get("TagCount") else []
            facts["tags"] = {tag["Key"]: tag["Value"] for tag in tags}
            found.setdefault(listed["Key"], []).append((listed, facts))
    return {key: history for key, versions in found.items() if (history := ordered(versions, exact))}


def ordered(versions, exact):
    """boto3 lists markers apart from versions, so times give the order. MinIO drops a marker that hides nothing."""
    history = []
    for listed, facts in reversed(sorted(versions, key=lambda v: v[0]["LastModified"], reverse=True)):
        if exact or "marker" not in facts or (history and "marker" not in history[0]):
            history.insert(0, facts | {n: listed[n] for n in ["IsLatest", "VersionId", "LastModified"] * exact})
    return history
