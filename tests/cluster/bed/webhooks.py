"""webhooks.py: a receiver of notifications on loopback, and clusters that send to it."""
import contextlib
import http.server
import json
import ssl
import threading
import urllib.parse

from cluster import Cluster, free_ports
from scratch import scratch
from wire import CLUSTERS, eventually, expect

OK = b"HTTP/1.1 204 No Content\r\n\r\n"
ALL = ("ObjectCreated:*", "ObjectRemoved:*", "ObjectTagging:*", "ObjectAcl:Put", "LifecycleExpiration:*")


class Event:
    def __init__(self, request):
        self.message = json.loads(request.rfile.read(int(request.headers["Content-Length"])))
        (self.record,) = self.message["Records"]
        self.path, self.headers = request.path, request.headers
        self.name, self.bucket = self.record["eventName"], self.record["s3"]["bucket"]["name"]
        self.object = self.record["s3"]["object"]
        self.key = urllib.parse.unquote_plus(self.object["key"])
        self.request_id = self.record["responseElements"]["x-amz-request-id"]

    def __repr__(self):
        return f"<{self.name} {self.object}>"


class Receiver:
    """`answer` makes the bytes that answer an event. `tried` has all events, and `taken` those that got a 2xx."""

    def __init__(self):
        (self.port,) = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"
        self.tried, self.taken = [], []
        self.answer = lambda event: OK

    def listen(self, certificates=None):
        receiver = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                event = Event(self)
                receiver.tried.append(event)
                answer = receiver.answer(event)
                if answer[8:10] == b" 2":
                    receiver.taken.append(event)
                self.close_connection = not answer.startswith(b"HTTP/1.1")
                self.wfile.write(answer)

            def handle(self):
                with contextlib.suppress(OSError):  # Tests kill the sender.
                    super().handle()

        server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        if certificates:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(certificates / "cert.pem", certificates / "key.pem")
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return self

    def of(self, bucket):
        """The events of a bucket in the order in which they first came."""
        first = {}
        for e in list(self.taken):
            if e.bucket == bucket:
                first.setdefault((e.path, e.key, e.object["sequencer"]), e)
        return list(first.values())

    def wait(self, bucket, count):
        eventually(f"{count} events of {bucket}", lambda: len(self.of(bucket)) >= count, 120)
        return self.of(bucket)


def add_webhooks(host, *hooks):
    host.config.write_text(host.config.read_text() + "webhooks:\n" + "".join(f"  - {{{hook}}}\n" for hook in hooks))


@contextlib.contextmanager
def configured(shape, *hooks, **extra):
    """A cluster with these webhooks, which the caller starts. It must end cleanly."""
    with scratch() as d, Cluster(d, **CLUSTERS[shape], **extra) as c:
        for host in c.hosts:
            add_webhooks(host, *hooks)
        yield c
        assert not any(c.stop())


def rule(hook="hook", events=ALL, kind="Queue", more="", **filters):
    arn = hook if ":" in hook else f"arn:aws:sqs:::{hook}"
    if filters:
        more += "<Filter><S3Key>" + "".join(f"<FilterRule><Name>{name}</Name><Value>{value}</Value></FilterRule>"
                                            for name, value in filters.items()) + "</S3Key></Filter>"
    names = "".join(f"<Event>s3:{name}</Event>" for name in events)
    return f"<{kind}Configuration><{kind}>{arn}</{kind}>{names}{more}</{kind}Configuration>"


def set_rules(c, bucket, *rules, **kw):
    body = f"<NotificationConfiguration>{''.join(rules)}</NotificationConfiguration>"
    return c.request("PUT", f"/{bucket}?notification", body.encode(), **kw)


def notifying(c, bucket, *rules, versioned=False):
    c.make_bucket(bucket)
    if versioned:
        expect(c.request("PUT", f"/{bucket}?versioning",
                         "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"), 200)
    expect(set_rules(c, bucket, *(rules or [rule()])), 200)


def metric(host, name, hook="hook"):
    text = host.request_admin("GET", "/metrics")[1].decode()
    return int(text.split(f'kofn_webhook_{name}{{webhook="{hook}"}} ')[1].split()[0])
