"""directory.py: asks the admin API about users, keys, groups and policies."""
import json

from tls_bed import TlsWire, client
from user_keys import basic
from wire import head

FAR = b"PROXY TCP4 192.0.2.7 127.0.0.1 4000 9002\r\n"


def admin(c, method, route, body=None, status=200, key=None, host=0):
    """Returns the answer's document. With `key`, a pair, the request comes from another machine: the cluster then needs
    TLS, and 127.0.0.1 among its trusted proxies."""
    sent = b"" if body is None else json.dumps(body).encode()
    if key:
        with TlsWire(c.hosts[host].admin_port, client(), preface=FAR) as w:
            w.send(head(method, f"/admin/v1/{route}", f"Authorization: {basic(*key)['Authorization']}",
                        f"Content-Length: {len(sent)}", "Connection: close") + sent)
            got, length = int(w.line().split()[1]), 0
            while line := w.line().lower():
                length = int(line.split(b":")[1]) if line.startswith(b"content-length") else length
            text = w.take(length)
    else:
        got, text = c.hosts[host].request_admin(method, f"/admin/v1/{route}", sent or None)
    assert got == status, (method, route, got, text)
    return json.loads(text)


def new_key(c, user, key=None, **fields):
    made = admin(c, "POST", "keys", {"user": user, **fields}, key=key)
    return made["access_key"], made["secret_key"]
