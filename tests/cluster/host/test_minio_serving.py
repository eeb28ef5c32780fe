"""Around the migration of MinIO's volume: requests that come early, and a MinIO that writes late."""
import concurrent.futures
import contextlib
import fcntl
import http.client
import json
import os
import select
import signal
import socket
import subprocess
import types

import pytest

import minio_files
import real_minio
import tls_bed
from minio_swap import FOUR, PATIENCE_S, Swapped, contents, fill_box
from minio_volume import MIB, VERSIONING, noise, put, s3
from real_minio import ADMIN, PORT, ROOT, request
from sign import UNSIGNED, Signed
from wire import eventually

pytestmark = [pytest.mark.slow, pytest.mark.seconds(150), pytest.mark.unshare("--net", "--mount")]
HELD_MAX = 256
CLIENT = "127.0.0.7"
STORE = types.SimpleNamespace(hosts=[types.SimpleNamespace(address="127.0.0.1", s3_port=PORT)],
                              access_key=ROOT[0], secret_key=ROOT[1])
OLD = noise(8 * MIB)


def small_volume(work, **env):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    minio_files.write(work / "data", {".minio.sys/format.json": {"format": "fs", "id": "fs"}, "box/old": OLD})
    return Swapped(work, **env)


def health(check, ca_file=None):
    return request(PORT, None, "GET", f"/minio/health/{check}", ca_file=ca_file)[0]


@contextlib.contextmanager
def stalled(host, ca_file=None):
    """Starts the host, and freezes it while it waits for the migration's lock. Yields the descriptor that has it."""
    def is_live():
        with contextlib.suppress(ConnectionRefusedError):
            return health("live", ca_file) == 200
        return False

    (host.dir / "data/.kofn").mkdir()
    lock = os.open(host.dir / "data/.kofn", os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    with host.started():
        eventually("the liveness check", is_live)
        os.kill(host.pid, signal.SIGSTOP)
        yield lock
    os.close(lock)


def resume(host, lock):
    fcntl.flock(lock, fcntl.LOCK_UN)
    os.kill(host.pid, signal.SIGCONT)


def connect(ca_file=None):
    plain = socket.create_connection(("127.0.0.1", PORT), PATIENCE_S, (CLIENT, 0))
    return tls_bed.client(ca_file).wrap_socket(plain, server_hostname="127.0.0.1") if ca_file else plain


def begin(sock, method, path, headers=None):
    signed = Signed(STORE, method, path, []).sign(UNSIGNED).headers
    lines = "".join(f"{name}: {value}\r\n" for name, value in (signed | (headers or {})).items())
    sock.sendall(f"{method} {path} HTTP/1.1\r\n{lines}\r\n".encode())
    return sock


def finish(sock, body=b""):
    with sock, http.client.HTTPResponse(sock) as answer:
        sock.sendall(body)
        answer.begin()
        return answer.status, answer.read()


def finish_after_100(sock, body):
    assert sock.recv(25) == b"HTTP/1.1 100 Continue\r\n\r\n"
    return finish(sock, body)


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_early_requests_get_the_real_answer(work, scheme):
    env, ca_file = {"KOFN_SERVER_ACCESS_LOG": str(work / "access"), "KOFN_SERVER_WORKERS": "2"}, None
    if scheme == "https":
        pair = tls_bed.Pair(work, "127.0.0.1")
        env |= {"KOFN_SERVER_TLS_0_CERT_FILE": str(pair.cert), "KOFN_SERVER_TLS_0_KEY_FILE": str(pair.key)}
        ca_file = pair.cert
    host, body = small_volume(work, **env), noise(12 * MIB)
    length = {"content-length": len(body)}
    expects = length | {"expect": "100-continue"}

    def early(method, path, headers=None):
        return begin(connect(ca_file), method, path, headers)

    def knock():
        """Makes new connections throughout the hand-over."""
        while health("cluster", ca_file) != 200:
            assert health("live", ca_file) == 200
        return request(PORT, ROOT, "GET", "/", ca_file=ca_file)[0]

    with concurrent.futures.ThreadPoolExecutor(8) as pool, stalled(host, ca_file) as lock:
        silent = connect(ca_file)
        early("PUT", "/box/abandoned", length).close()
        early("GET", "/box/old").close()
        read = pool.submit(finish, early("GET", "/box/old"))
        refused = pool.submit(finish, early("PUT", "/absent/key", expects))
        writes = [pool.submit(finish, early("PUT", "/made")),
                  pool.submit(finish, early("PUT", "/box/large", length), body),
                  pool.submit(finish_after_100, early("PUT", "/box/expects", expects), body),
                  pool.submit(finish, early("PUT", "/box/chunked", {"transfer-encoding": "chunked"}),
                              b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body))]
        assert (health("live", ca_file), health("ready", ca_file), health("cluster", ca_file)) == (200, 503, 503)
        assert not host.ready() and not any(job.done() for job in (read, refused, *writes))
        knocked = pool.submit(knock)
        resume(host, lock)

        assert [job.result() for job in writes] == [(200, b"")] * 4
        assert read.result() == (200, OLD) and refused.result()[0] == 404 and knocked.result() == 200
        assert finish(begin(silent, "GET", "/box/abandoned"))[0] == 404
        for key in ("large", "expects", "chunked"):
            assert request(PORT, ROOT, "GET", f"/box/{key}", ca_file=ca_file) == (200, body)
        eventually("the placeholder has ended", lambda: not host.children())
        assert host.kill(signal.SIGTERM) == 0
    (line,) = (line for line in (work / "access").read_text().splitlines() if "made" in line)
    assert CLIENT in line


def test_held_requests_are_limited_in_number_and_time(work):
    host = small_volume(work)
    with stalled(host) as lock:
        socks = [begin(connect(), "PUT", f"/early{i}") for i in range(HELD_MAX + 1)]
        assert health("live") == 200
        assert len(select.select(socks, [], [], PATIENCE_S)[0]) == 1
        with socket.socket() as rival, pytest.raises(OSError, match="in use"):
            rival.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            rival.bind(("127.0.0.1", PORT))
        assert {finish(sock)[0] for sock in socks} == {503}

        socks = [begin(connect(), "GET", "/") for _ in range(HELD_MAX)]
        resume(host, lock)
        assert all(status == 200 and b"box" in page and b"early" not in page for status, page in map(finish, socks))


def test_a_refused_start_refuses_the_held_requests(work):
    host = small_volume(work)
    with stalled(host):
        sock = begin(connect(), "GET", "/")
        os.kill(host.pid, signal.SIGCONT)
        status, page = finish(sock)
        assert status == 503 and b"ServiceUnavailable" in page
        assert host.process.wait(PATIENCE_S) == 2


def status_of(host):
    return json.loads(host.run("status", "--json"))


def test_the_status_keeps_what_a_removal_has_left(work):
    host = small_volume(work)
    with host.serving():
        for text, answer in (("x", 400), ("", 400), ("-1", 400), (2**63, 400), (4096, 200)):
            assert host.request_admin("POST", f"/admin/v1/minio-files/removed?bytes={text}")[0] == answer
        files = status_of(host)["minio_files"]
        assert (files["bytes"], files["all_copied"]) == (4096, False)
        assert "frees what is verified" in " ".join(host.run("status").split())
        assert host.request_admin("POST", "/admin/v1/minio-files/removed?bytes=0")[0] == 200
        assert "minio_files" not in status_of(host)


# MinIO's older releases write the last two in place, and all releases the last one.
LATE_WRITES = {
    "put": lambda minio: put("/box/late", b"late"),
    "user": lambda minio: minio.ask("PUT", f"{ADMIN}set-user-status?accessKey=anna&status=disabled"),
    "delete": lambda minio: s3(PORT, "DELETE", "/box/key"),
    "metadata": lambda minio: put("/box/key", headers={"x-amz-copy-source": "/box/key", "x-amz-meta-late": "1",
                                                       "x-amz-metadata-directive": "REPLACE"}),
}


@real_minio.needed
@pytest.mark.parametrize("write", LATE_WRITES)
def test_a_minio_that_still_runs_is_noticed(work, write):
    """kofn has a PID namespace of its own, as in a new container, and so does not see MinIO's process."""
    host = Swapped(work, KOFN_SERVER_S3_LISTEN=f"127.0.0.1:{PORT + 100}")
    host.prefix = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
    with contextlib.ExitStack() as stack:
        with host.minio() as minio:
            fill_box({"key": b"1"})
            if write == "delete":
                s3(PORT, "PUT", "/box", {"versioning": ""}, (VERSIONING % "Enabled").encode())
            minio.add_user("anna", "readonly")
            minio.process.send_signal(signal.SIGSTOP)  # This stands for a quiet moment.
            stack.enter_context(host.started())
            eventually("the host serves", lambda: host.ready() or not host.alive(), PATIENCE_S)
            assert "kofn_minio_files_changed 0" in host.metrics().splitlines()
            minio.process.send_signal(signal.SIGCONT)
            LATE_WRITES[write](minio)
        eventually("the host notices", lambda: "kofn_minio_files_changed 1" in host.metrics().splitlines())
        summary = status_of(host)["summary"]
        assert [summary[name] for name in ("verdict", "storage_verdict", "code")] == [
            "degraded", "healthy", "minio_changed"]
        assert "action: stop MinIO and restart kofn" in host.run("status") and host.ready()
        assert "MinIO has written" in host.run("status", "--check", ends=1)
        assert host.log_text().count("MinIO has written") == 1
        (inside,) = host.children()
        os.kill(int(inside), signal.SIGTERM)
        assert host.process.wait(PATIENCE_S) == 0

    host = Swapped(work)
    with host.started():
        eventually("the start ends", lambda: host.ready() or not host.alive(), PATIENCE_S)
        assert "have changed since the migration" in host.log_text()
        if write == "put":
            assert contents()["late"] == b"late" and status_of(host)["summary"]["verdict"] == "healthy"


@real_minio.needed
def test_a_removal_is_not_taken_for_minio(work):
    host = Swapped(work, FOUR)
    with host.minio():
        fill_box({"key": noise(MIB)})
    with host.serving():
        # The pause lies between the first change to MinIO's directory and its mark, and outlasts two looks.
        subprocess.run(["strace", "-o", work / "trace", "-P", work / "data1/.minio.sys", "-e",
                        "inject=renameat,renameat2:delay_enter=10s:when=1", host.binary, "minio", "remove"],
                       env=host.env | {"PATH": os.environ["PATH"]}, check=True)
        assert "DELAYED" in (work / "trace").read_text()
        assert status_of(host)["summary"]["verdict"] == "healthy"
    assert "MinIO has written" not in host.log_text()


def test_the_problem_ends_with_minios_files(work):
    host = small_volume(work)
    with host.serving():
        (work / "data/.minio.sys/tmp").mkdir()
        eventually("the host notices", lambda: status_of(host)["summary"]["code"] == "minio_changed")
        (work / "data/.minio.sys").rename(work / "aside")
        eventually("the problem ends", lambda: status_of(host)["summary"]["verdict"] == "healthy")
