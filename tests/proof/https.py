"""https.py: certificates that change under load, slow and cut handshakes, and clients on another machine."""
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import resource
import shutil
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "cluster/bed"))
import netns
import suite
from cluster import Cluster
from program import kofn
from tls_bed import VERSIONS, Pair, TlsWire, client, client_hello, metric, says, served
from wire import Wire, auth_line, eventually, expect, head, running

CONNECTIONS_MAX = 500
OVERFLOW_MAX = 64  # connections beyond that which a loop keeps for their 503
HANDSHAKE_KIB_MAX = 256  # OpenSSL takes a hello of up to 128 KiB.


def load(c, context, number, stop, seen):
    """Writes and reads back. Odd numbers connect anew each time. Adds certificates to `seen`; returns its requests."""
    requests = 0
    while not stop.is_set():
        with TlsWire(c.hosts[0].s3_port, context) as w:
            seen.add(w.sock.getpeercert(True))
            while not stop.is_set():
                body = os.urandom(random.choice((100, 40000, 1 << 20)))
                w.send(head("PUT", f"/load/{number}", auth_line(c), f"Content-Length: {len(body)}") + body)
                expect(w.answer(), 200)
                w.send(head("GET", f"/load/{number}", auth_line(c)))
                assert expect(w.answer(), 200).body == body
                requests += 2
                if number % 2:
                    break
    return requests


def change(c, pair, turn):
    host = c.hosts[0]
    if turn % 3 == 0:
        c.cert_file.write_bytes(pair.cert.read_bytes()[:random.choice((0, 300, None))])
        host.process.send_signal(signal.SIGHUP)
        eventually("a refusal", lambda: metric(host, "kofn_tls_certificate_refused"))
    pair.install(c)
    if turn % 2:
        host.process.send_signal(signal.SIGHUP)
    eventually("the new certificate", lambda: served(host.s3_port) == pair.der)


def changes_under_load(directory, count):
    pairs = [Pair(directory / f"pair{i}") for i in range(count)]
    stop = threading.Event()
    with running("1 host", tls=True) as c, concurrent.futures.ThreadPoolExecutor(8) as pool:
        c.make_bucket("load")
        contexts = [client(c.ca_file, *(p.cert for p in pairs), version=v) for v in VERSIONS]
        seen = [set() for _ in range(8)]
        clients = [pool.submit(load, c, contexts[i // 4], i, stop, seen[i]) for i in range(8)]
        try:
            eventually("every client is connected", lambda: all(seen))
            for turn, pair in enumerate(pairs):
                change(c, pair, turn)
            eventually("the load sees a change", lambda: all(len(s) > 1 for s in seen[1::2]))
        finally:
            stop.set()
            requests = sum(f.result() for f in clients)
    return requests


def descriptors(host):
    return len(os.listdir(f"/proc/{host.pid}/fd"))


def memory_kib(host):
    return int(re.search(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{host.pid}/status").read_text()).group(1))


def cut_handshakes(host, hello):
    for length in range(len(hello) + 1):
        damaged = hello[:length] + random.randbytes(1) + hello[length + 1:]
        for data, end in ((hello[:length], Wire.close), (hello[:length], Wire.reset), (damaged, Wire.close)):
            with contextlib.suppress(ConnectionResetError), Wire(host.s3_port) as w:
                w.send(data)
                end(w)
    return 3 * (len(hello) + 1)


def slow_handshakes(host, hello, idle):
    """Holds more connections than the host allows until it has closed them. Returns its peak descriptors and KiB."""
    record = b"\x16\x03\x01\x40\x00"
    huge = record + b"\x01\x02\x00\x00" + bytes(16380) + (record + bytes(16384)) * 6 + record
    wires, peaks, end = [], (0, 0), time.monotonic() + 120
    for data in itertools.islice(itertools.cycle((b"", hello[:10], hello, huge)), 2 * CONNECTIONS_MAX):
        with contextlib.suppress(ConnectionResetError):
            wires.append((Wire(host.s3_port), data))
            wires[-1][0].send(data)
    while (now := descriptors(host)) > idle or not peaks[0]:
        assert time.monotonic() < end, "slow handshakes are not ended"
        peaks = max(peaks[0], now - idle), max(peaks[1], memory_kib(host))
        for w, data in wires:
            if data not in (b"", hello):
                w.send(b"\0")  # Progress must not move the deadline.
        time.sleep(0.2)
    for w, _ in wires:
        w.close()
    return peaks


def bad_handshakes(rounds):
    began = time.monotonic()
    server = f"workers: 1\nconnections_max: {CONNECTIONS_MAX}\nheader_timeout: 10s\nidle_timeout: 10m"
    with running("1 host", tls=True, server=server) as c:
        host, hello, cut, peaks = c.hosts[0], client_hello(), 0, []
        good = TlsWire(host.s3_port, c.trust())
        idle, before = descriptors(host), memory_kib(host)
        for _ in range(rounds):
            cut += cut_handshakes(host, hello)
            eventually("cut handshakes are closed", lambda: descriptors(host) <= idle)
            peaks.append(slow_handshakes(host, hello, idle))
            good.send(head("GET", "/", auth_line(c)))
            expect(good.answer(), 200)
            expect(c.request("GET", "/"), 200)
        most, grown = max(d for d, _ in peaks), [kib - before for _, kib in peaks]
        assert most <= CONNECTIONS_MAX + 2 * OVERFLOW_MAX, most  # Those it refuses close in the loop's next turn.
        if b"libasan" not in pathlib.Path(f"/proc/{host.pid}/maps").read_bytes():
            assert max(grown) < CONNECTIONS_MAX * HANDSHAKE_KIB_MAX and grown[-1] < 1.5 * max(grown[:2]), grown
        # A busy host meets more connections than it allows, and logs up to 100 of these refusals in ten seconds.
        refusals = host.log_text().count("code=SlowDown")
        assert refusals <= 100 * (1 + (time.monotonic() - began) // 10), "refusals flood the log"
        assert len(host.log_text().splitlines()) - refusals < 200, "the log is flooded"
    return cut, (f"with a limit of {CONNECTIONS_MAX} connections, at most {most} more descriptors; "
                 f"{grown[0] >> 10} MiB more memory in the first round and {grown[-1] >> 10} MiB in the last")


def other_keys_and_versions(directory):
    def openssl(words, stdin=""):
        return subprocess.run(["openssl", *words.split()], cwd=directory, input=stdin, capture_output=True, text=True,
                              errors="replace", timeout=60)

    def make(name, key, issuer=None, lock="-nodes"):
        signer = f"-CA {issuer}.pem -CAkey {issuer}.key" if issuer else ""
        says(openssl(f"req -x509 -newkey {key} {lock} -subj /CN={name} -addext subjectAltName=DNS:localhost {signer} "
                     f"-keyout {name}.key -out {name}.pem"), 0)
        if issuer == "middle":
            with open(directory / f"{name}.pem", "a") as chain:
                chain.write((directory / "middle.pem").read_text())
        return f"{{cert_file: {directory}/{name}.pem, key_file: {directory}/{name}.key}}"

    curve = "ec -pkeyopt ec_paramgen_curve:P-256"
    make("top", curve)
    make("middle", curve, "top")
    with running("1 host", server=f"tls: [{make('rsa', 'rsa:2048', 'middle')}, {make('ec', curve, 'middle')}]") as c:
        host = c.hosts[0]
        connect = f"s_client -connect 127.0.0.1:{host.s3_port} -servername localhost -CAfile top.pem "
        for kind in ("RSA", "ECDSA"):
            says(openssl(connect + f"-tls1_2 -cipher a{kind}"), 0, f"ECDHE-{kind}-AES128-GCM", "Verification: OK")
        says(openssl(connect + "-tls1_1 -cipher ALL:@SECLEVEL=0"), 1, "alert protocol version")
        says(openssl(connect + "-tls1_2 -cipher kRSA:SHA1:SHA256:SHA384"), 1, "alert handshake failure")
        for pair, words in ((make("weak", "rsa:1024"), "too small"),
                            (make("locked", curve, lock="-passout pass:secret"), "passphrase")):
            c.server = f"tls: [{pair}]"
            c.write_config(host)
            says(kofn("config", "check", host.config, ends=None), 2, words)


def another_machine(directory):
    with contextlib.closing(netns.Net(1)) as net, \
            Cluster(directory, 1, 3, tls=True, addresses=net.addresses, prefixes=net.prefixes) as c:
        host = c.hosts[0]
        host.admin_port = 9002
        c.write_config(host)
        c.start(wait=None).wait_ready()
        c.make_bucket("far")
        at = ("--host", host.address, "--cacert", c.ca_file)
        root = {"KOFN_ROOT_ACCESS_KEY": c.access_key, "KOFN_ROOT_SECRET_KEY": c.secret_key}
        says(kofn("status", host.admin, env=root, ends=None), 1, "403", "--host")
        says(kofn("status", *at, ends=None), 1, "401", "KOFN_ROOT_ACCESS_KEY")
        says(kofn("status", *at, env={**root, "KOFN_ROOT_SECRET_KEY": "wrong"}, ends=None), 1, "secret is wrong")
        for words in (["status"], ["heal", "list"], ["where", "far", "a b/ü+&="], ["user", "add", "ann"]):
            says(kofn(*words, *at, env=root, ends=None), 0)
        ann = json.loads(says(kofn("key", "create", "ann", "--json", *at, env=root, ends=None), 0))
        as_ann = {"AWS_ACCESS_KEY_ID": ann["access_key"], "AWS_SECRET_ACCESS_KEY": ann["secret_key"]}
        says(kofn("status", *at, env=as_ann, ends=None), 1,
             "user root")
        says(kofn("user", "rm", "ann", *at, env=root, ends=None), 0)


def run(arguments, directory):
    no_network = netns.enter()
    random.seed(arguments.seed)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    changes, rounds = (12, 3) if arguments.short else (48, 8)
    requests = changes_under_load(directory, changes)
    cut, figures = bad_handshakes(rounds)
    done = [f"{changes} changes of the certificate and {changes // 3} bad pairs under {requests} requests",
            f"{cut} cut or damaged and {rounds * 2 * CONNECTIONS_MAX} slow handshakes"]
    if shutil.which("openssl"):
        other_keys_and_versions(directory)
    done.append("chains, key types and old versions" + ("" if shutil.which("openssl") else " SKIPPED (no openssl)"))
    if not no_network:
        another_machine(directory / "far")
    done.append("commands from another machine" + (f" SKIPPED ({no_network})" if no_network else ""))
    return "; ".join(done), f"no request failed; {figures}"


if __name__ == "__main__":
    sys.exit(suite.main("https", __doc__, run))
