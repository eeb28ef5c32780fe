"""rooms.py: the rooms of the source tree and the arrows between them.

A room is a folder, without its subfolders. It may include and call the rooms that its row names, and the rooms that
those may use in turn. A new folder needs a row here and a line in docs/internals/architecture.md.
"""

FILES_MAX = 32  # in one room
# These have one job each, and may have more files.
LARGE = ["server/host", "server/replicate", "storage/cluster", "storage/drive/store"]

# In these folders and their subfolders, at most CIRCLE_FILES_MAX files may call each other in a circle.
CIRCLE_FILES_MAX = 6
SMALL_CIRCLES = [
    "storage/drive",
    "storage/maintain",
    "server/admin",
]

USES = {
    "config/base": [],
    "config/package/release": [],
    "config/yaml": ["config/base"],
    "config/util": ["config/base"],
    "config": ["config/yaml", "config/util"],
    "codec/sum": ["config/util"],
    "codec/xor": ["codec/sum", "config"],
    "codec/zip": ["codec/sum"],
    "codec/lanes": ["codec/sum"],
    "codec": ["codec/xor", "codec/lanes"],
    "codec/minio": ["codec"],
    "storage/protocol": ["codec"],
    "storage/protocol/wire": ["storage/protocol"],
    "storage/protocol/feed": ["storage/protocol"],
    "storage/drive/pages": ["config/util", "codec/sum"],
    "storage/drive/store": ["config", "storage/drive/pages"],
    "storage/drive/chunk": ["storage/drive/store", "storage/protocol"],
    "storage/drive/index": ["storage/protocol/wire", "storage/protocol/feed", "storage/drive/chunk"],
    "storage/drive/rules": ["storage/drive/index"],
    "storage/drive/maintain": ["storage/drive/rules"],
    "storage/drive": ["storage/drive/maintain"],
    "storage/object": ["storage/protocol/feed"],
    "storage/object/quorum": ["storage/object"],
    "storage/object/put": ["storage/object/quorum"],
    "storage/object/get": ["storage/object/quorum"],
    "storage/object/list": ["storage/object/quorum"],
    "storage/object/upload": ["storage/object/put", "storage/object/get", "storage/object/list"],
    "storage/fiber": ["storage/object"],
    "storage/object/bucket": ["storage/fiber", "storage/object/put", "storage/object/get", "storage/object/list"],
    "storage/object/doc": ["storage/object/put", "storage/object/get", "storage/object/list"],
    "storage/object/feed": ["storage/object/doc"],
    "storage/await": ["storage/object/bucket", "storage/object/doc", "storage/object/upload"],
    "storage/rescue": ["storage/drive", "storage/object/bucket"],
    "storage/drive/salvage": ["storage/drive", "storage/object/bucket"],
    "storage/object/quota": ["storage/object/bucket", "storage/object/doc"],
    "storage/maintain/state": ["storage/await"],
    "storage/maintain/task": ["storage/maintain/state", "storage/protocol/wire"],
    "storage/maintain/heal": ["storage/maintain/task", "storage/object/doc"],
    "storage/maintain/purge": ["storage/maintain/task"],
    "storage/maintain/rebalance": ["storage/maintain/task", "storage/object/doc"],
    "storage/maintain/migrate": ["storage/maintain/rebalance", "storage/object/quota"],
    "storage/maintain": ["storage/maintain/heal", "storage/maintain/purge", "storage/maintain/migrate"],
    "storage/maintain/lost": ["storage/maintain/state", "storage/object/upload"],
    "storage/maintain/operator": ["storage/await"],
    "storage/loop": ["storage/fiber"],
    "storage/net/runs": ["config"],
    "storage/net": ["storage/net/runs", "storage/loop", "storage/drive"],
    "storage/cluster/trust": ["storage/drive"],
    "storage/cluster": ["storage/cluster/trust", "storage/net", "storage/drive/salvage"],
    "storage/cluster/moved": ["storage/cluster"],
    "server/xml": ["config/util"],
    "server/throttle": ["config"],
    "server/http": ["server/throttle", "storage/loop"],
    "server/tls": ["server/http"],
    "server/access": ["server/http"],
    "server/identity/policy": ["server/http", "server/xml"],
    "server/identity": ["server/identity/policy", "storage/await"],
    "server/fetch": ["server/http"],
    "server/copy/remote": ["server/fetch", "server/access", "server/xml"],
    "server/copy/format": ["server/copy/remote"],
    "server/notify": ["server/fetch", "server/s3/format", "storage/object/feed"],
    "server/identity/openid": ["server/fetch", "server/identity"],
    "server/identity/sts": ["server/identity/openid", "server/access"],
    "server/s3/format": ["server/access", "server/identity"],
    "server/identity/directory": ["server/identity/sts", "server/s3/format"],
    "server/s3/dialect": ["server/s3/format"],
    "server/s3/replication": ["server/s3/format"],
    "server/s3/request": ["server/s3/dialect", "server/s3/replication", "server/identity/sts"],
    "server/s3/history": ["server/s3/request"],
    "server/s3/meta": ["server/s3/history", "server/notify"],
    "server/s3/key": ["server/s3/meta"],
    "server/s3/report": ["server/s3/key"],
    "server/s3/authorize": ["server/s3/key"],
    "server/s3/bucket": ["server/s3/authorize"],
    "server/s3/object": ["server/s3/authorize"],
    "server/s3/upload": ["server/s3/object"],
    "server/s3/sts": ["server/s3/request"],
    "server/s3": ["server/s3/sts", "server/s3/report", "server/s3/bucket", "server/s3/upload"],
    "server/copy/store": ["server/copy/format", "server/s3/meta"],
    "server/copy": ["server/copy/store"],
    "server/lifecycle": ["server/s3/meta", "storage/protocol/wire"],
    "server/keys": ["server/s3/meta"],
    "server/catalog": ["server/s3/meta", "storage/object/quota"],
    "server/catalog/cluster": ["server/catalog", "server/identity/directory", "server/s3/report"],
    "server/import": ["server/catalog", "codec/zip"],
    "server/replicate/state": ["server/catalog/cluster", "server/copy", "server/s3", "storage/cluster/trust"],
    "server/replicate": ["server/replicate/state"],
    "server/host": ["storage/maintain", "server/replicate", "server/keys",
                    "server/tls", "server/s3", "server/lifecycle", "storage/cluster/moved"],
    "server/admin/lost": ["server/admin/request", "storage/maintain/lost"],
    "server/admin/request": ["server/host"],
    "server/admin/access": ["server/admin/request", "server/identity/directory"],
    "server/admin/health": ["server/admin/request"],
    "server/admin/metrics": ["server/admin/health"],
    "server/admin/catalog": ["server/admin/request"],
    "server/admin/bucket": ["server/admin/request"],
    "server/admin/replicate": ["server/admin/request"],
    "server/admin": ["storage/maintain/operator", "server/admin/catalog", "server/admin/replicate",
                     "server/admin/access", "server/admin/bucket", "server/admin/metrics", "server/admin/lost"],
    "server/console": ["server/minio"],
    "server/start": ["server/s3/request", "storage/cluster"],
    "server/minio/admin": ["server/admin"],
    "server/minio/drives/format": ["codec/minio", "server/copy/format", "server/minio/admin"],
    "server/minio/drives": ["server/minio/drives/format", "server/copy", "server/start"],
    "server/minio": ["server/minio/admin"],
    "server/bench": ["server/host"],
    "server/rescue": ["storage/rescue", "server/catalog", "server/keys"],
    "server/cmd": ["server/start", "server/rescue", "server/console", "server/minio", "server/bench"],
    "server/cmd/access": ["server/cmd/bucket"],
    "server/cmd/bucket": ["server/cmd"],
    "server/cmd/setup": ["server/cmd"],
    "server/cmd/catalog": ["server/cmd"],
    "server/cmd/replicate": ["server/cmd"],
    "server/cmd/import": ["server/cmd/catalog", "server/import", "server/minio/drives"],
    "server/cmd/mc": ["server/cmd"],
    "server/cmd/server": ["server/cmd/import"],
    "server/cmd/site": ["server/cmd/bucket", "server/cmd/import"],
    "server/cmd/line": ["server/cmd/replicate", "server/cmd/site",
                        "server/cmd/server", "server/cmd/mc",
                        "server/cmd/access", "server/cmd/bucket", "server/cmd/catalog", "server/cmd/setup"],
}

# The folders, with their subfolders, that may include a library's headers.
LIBRARIES = {
    r"uv(\.h$|/)": ("storage/loop", "storage/net", "storage/cluster", "server"),
    r"lmdb\.h$": ("storage/drive",),
    r"yaml\.h$": ("config", "server/catalog"),
    r"isa-l(\.h$|/)": ("codec",),
    r"xxh\w*\.h$": ("codec/sum",),
    r"llhttp\.h$": ("server/http",),
    r"curl/": ("server/fetch",),
    r"cjose/": ("server/identity/openid",),
    r"argon2\.h$": ("server/minio/admin",),
    r"expat\.h$": ("server/xml",),
    r"jansson\.h$": ("storage/cluster", "server"),
    r"openssl/": ("codec", "storage/net", "storage/cluster", "server"),
}


def below(room, uses=USES):
    """Returns all rooms that `room` may use. It is among them only where the arrows form a circle."""
    found, todo = set(), list(uses[room])
    while todo:
        other = todo.pop()
        if other not in found:
            found.add(other)
            todo += uses[other]
    return found


def in_circles(uses=USES):
    return [room for room in uses if room in below(room, uses)]
