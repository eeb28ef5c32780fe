"""peer_tls_bed.py: what the tests of TLS between hosts share."""
import re
import time


def set_encrypt(host, value):
    text = re.sub(r"^cluster: \{(encrypt: \w+, )?", f"cluster: {{encrypt: {value}, ", host.config.read_text())
    host.config.write_text(text)


def others(host):
    return {h["id"]: h for h in host.admin_json("/admin/v1/status")["hosts"] if h["id"] != host.id}


def encrypted(host):
    return {name for name, h in others(host).items() if h["encrypted"]}


def wait_logged(host, words, since=0):
    end = time.monotonic() + 120
    while words not in host.log_text()[since:]:
        assert time.monotonic() < end, f"{host.id} does not log `{words}`"
        time.sleep(0.05)


def wait_whole(c):
    c.wait_ready()
    for h in c.hosts:
        c.wait_sight(h, c.hosts)
