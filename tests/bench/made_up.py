"""made_up.py PORT VERSIONS: a store that makes its versions up, and forgets what is written to it.

Its one bucket has keys with an object of one byte beneath a delete marker. With 0 versions it passes for an empty kofn
that takes imports. It checks no signature, and keeps up with the importer, which no real store here does."""
import asyncio
import hashlib
import sys
import urllib.parse

BUCKET = "made-up"
ETAG = hashlib.md5(b"x").hexdigest()
EMPTY = {"versioning": "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
         "uploads": "<ListMultipartUploadsResult><IsTruncated>false</IsTruncated></ListMultipartUploadsResult>"}


def page(query: dict[str, str], versions: int) -> str:
    first = int(query.get("key-marker", "-1")) + 1
    end = min(first + max(int(query["max-keys"]) // 2, 1), versions // 2)
    entries = "".join(
        f"<DeleteMarker><Key>{n:09}</Key><VersionId>m{n}</VersionId><IsLatest>true</IsLatest>"
        f"<LastModified>2024-01-02T00:00:00.000Z</LastModified></DeleteMarker>"
        f"<Version><Key>{n:09}</Key><VersionId>v{n}</VersionId><IsLatest>false</IsLatest><ETag>{ETAG}</ETag>"
        f"<LastModified>2024-01-01T00:00:00.000Z</LastModified><Size>1</Size>"
        "<UserMetadata><content-type>text/plain</content-type></UserMetadata></Version>" for n in range(first, end))
    return (f"<ListVersionsResult><IsTruncated>{str(end < versions // 2).lower()}</IsTruncated>"
            f"<NextKeyMarker>{end - 1:09}</NextKeyMarker><NextVersionIdMarker>v{end - 1}</NextVersionIdMarker>"
            f"{entries}</ListVersionsResult>")


def answer(method: str, target: str, versions: int) -> tuple[int, str]:
    path, _, text = target.partition("?")
    if method != "GET":
        return 200, ""
    if path.strip("/") not in ("", BUCKET):
        return (501, "") if "acl" in text else (200, "x")
    query = dict(urllib.parse.parse_qsl(text, keep_blank_values=True))
    if path == "/":
        return 200, (f"<ListAllMyBucketsResult><Buckets><Bucket><Name>{BUCKET}</Name></Bucket></Buckets>"
                     "</ListAllMyBucketsResult>")
    if "versions" in query:
        return 200, page(query, versions)
    return next(((200, body) for name, body in EMPTY.items() if name in query), (404, ""))


class Connection(asyncio.Protocol):
    def __init__(self, versions: int) -> None:
        self.versions, self.data = versions, b""
        self.headers = f'ETag: "{ETAG}"\r\n' + ("" if versions else "x-kofn-import-list: true\r\n")

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.data += data
        head, whole, body = self.data.partition(b"\r\n\r\n")
        if not whole or (head.startswith(b"PUT") and not body):
            return
        self.data = b""
        method, target, _ = head.decode().split(" ", 2)
        status, text = answer(method, target, self.versions)
        text = f"HTTP/1.1 {status} OK\r\n{self.headers}Content-Length: {len(text)}\r\n\r\n{text}"
        self.transport.write(text.encode())


async def serve(port: int, versions: int) -> None:
    server = await asyncio.get_running_loop().create_server(lambda: Connection(versions), "127.0.0.1", port)
    print("ready", flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve(int(sys.argv[1]), int(sys.argv[2])))
