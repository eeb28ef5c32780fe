"""record_copies.py: makes records of buckets and users, and counts their copies."""
from program import kofn
from wire import expect

NAMES = [f"bucket-{i}" for i in range(12)]


def cors(name):
    """The sizes reach a chunk in the index, and one outside it."""
    count = 900 if len(name) % 2 else 1
    origins = "".join(f"<AllowedOrigin>https://{name}-{i}.example</AllowedOrigin>" for i in range(count))
    return f"<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>{origins}</CORSRule></CORSConfiguration>"


def make(c, name, host=0):
    expect(c.request("PUT", f"/{name}", host=host), 200)
    expect(c.request("PUT", f"/{name}?cors", cors(name), host=host), 200)


def make_records(c):
    for name in NAMES:
        make(c, name)
    kofn(c.hosts[0], "user", "add", "ada")


def has_records(c, host, names=NAMES):
    listed = expect(c.request("GET", "/", host=host), 200).body.decode()
    for name in names:
        assert f"<Name>{name}</Name>" in listed, name
        settings = expect(c.request("GET", f"/{name}?cors", host=host), 200).body.decode()
        assert settings.count(f"https://{name}-") == cors(name).count("https://"), name
    assert "ada" in kofn(host, "user", "list")


def copies(host):
    moves = host.admin_json("/admin/v1/cluster")
    return moves["copies"], moves["copies_target"]
