"""test_peer_tls.py: cluster.encrypt, seen from a relay of the test's own in front of the second host's peer port."""
import contextlib
import os
import re
import signal
import socket
import struct
import subprocess
import threading
import time

import pytest

from cluster import Cluster, free_ports
from peer_tls_bed import encrypted, others, set_encrypt, wait_logged, wait_whole
from scratch import scratch
from wire import expect

HEADER_BYTES = 28
WANTED = 2
MARK = b"words that only the hosts may read. "


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


class Relay:
    """Passes connections on and records them. `hello_end` replaces a HELLO from its TLS field on, and `damage` changes
    one bit of the next large piece."""

    def __init__(self, host):
        self.port, = free_ports(1)
        host.config.write_text(re.sub(r"peer_listen: .*", f'peer_listen: "127.0.0.1:{self.port}"',
                                      host.config.read_text()))
        self.listener = socket.create_server(("127.0.0.1", host.peer_port))
        self.seen, self.sockets, self.hello_end, self.damage = [], [], None, False
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            near, _ = self.listener.accept()
            try:
                far = socket.create_connection(("127.0.0.1", self.port))
            except OSError:
                near.close()
                continue
            self.sockets += [near, far]
            for ends in ((near, far), (far, near)):
                threading.Thread(target=self.carry, args=ends, daemon=True).start()

    def hello(self, source):
        header = source.recv(HEADER_BYTES, socket.MSG_WAITALL)
        meta = source.recv(struct.unpack_from(">I", header, 12)[0], socket.MSG_WAITALL)
        if change := self.hello_end:
            field = meta.rindex(b"\n\0" + bytes([WANTED])) + 2  # behind the membership text
            meta = meta[:field] + change(meta[field:])
        header = header[:12] + struct.pack(">III", len(meta), 0, crc32c(meta))
        return header + struct.pack(">I", crc32c(header)) + meta

    def carry(self, source, sink):
        with contextlib.suppress(OSError, struct.error):
            sink.sendall(self.hello(source))
            while piece := bytearray(source.recv(1 << 16)):
                if self.damage and len(piece) > 5000:
                    self.damage = False
                    piece[4000] ^= 1
                self.seen.append(piece)
                sink.sendall(piece)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def cut(self):
        for s in self.sockets[:]:
            with contextlib.suppress(OSError):
                s.shutdown(socket.SHUT_RDWR)


def readable(c, relay):
    """Whether the relay can read an object's name or bytes. In this pool every chunk is a whole copy."""
    relay.seen.clear()
    c.put_whole("bucket", "a-telling-name", MARK + os.urandom(len(MARK) * 10_000))
    wire = b"".join(relay.seen)
    assert len(wire) > len(MARK) * 10_000
    assert (MARK in wire) == (b"a-telling-name" in wire)
    return MARK in wire


@pytest.fixture(scope="module")
def c():
    with scratch() as directory, Cluster(directory, 2, pool="1+1") as c:
        yield c


@pytest.fixture(scope="module", autouse=True)
def relay(c):
    relay = Relay(c.hosts[1])
    for h in c.hosts:
        set_encrypt(h, "on")
    c.start()
    c.make_bucket("bucket")
    yield relay
    assert c.stop() == [0, 0]


def test_objects_travel_unreadably(c, relay):
    assert not readable(c, relay)
    for size in (0, 1, 16383, 16384, 16385, 264 << 10, (5 << 20) + 1):
        data = os.urandom(size)
        expect(c.put("bucket", "k", data), 200)
        assert expect(c.get("bucket", "k", host=1), 200).body == data
    status = subprocess.run([c.binary, "status", "--verbose", f"127.0.0.1:{c.hosts[0].admin_port}"],
                            capture_output=True, text=True)
    assert re.search(r"host n2 +in sight, under TLS", status.stdout), status


def test_a_changed_bit_ends_the_connection(c, relay):
    relay.damage = True
    body = os.urandom(360_000)
    c.put_whole("bucket", "new", body)
    wait_logged(c.hosts[1], "a TLS record that failed")
    wait_whole(c)
    assert expect(c.get("bucket", "new", host=1), 200).body == body


def test_changed_hellos_are_refused(c, relay):
    for change in (lambda _: b"", lambda end: b"\0" + end[1:], lambda end: b"\1" + end[1:]):
        relay.hello_end = change
        relay.cut()
        end = time.monotonic() + 120
        while "cluster secret differs" not in others(c.hosts[0])["n2"]["trouble"]:
            assert time.monotonic() < end, others(c.hosts[0])
            time.sleep(0.02)
        relay.hello_end = None
        wait_whole(c)
        assert encrypted(c.hosts[0]) == {"n2"}


def test_one_host_that_wants_it_is_enough(c, relay):
    for host, value, tls in ((0, "off", True), (1, "auto", False), (0, "true", True)):
        assert c.hosts[host].kill(signal.SIGTERM) == 0
        set_encrypt(c.hosts[host], value)
        c.hosts[host].start()
        wait_whole(c)
        assert [bool(encrypted(h)) for h in c.hosts] == [tls, tls], value
        assert readable(c, relay) != tls, value


def test_another_word_is_refused(c):
    set_encrypt(c.hosts[0], "always")
    check = subprocess.run([c.binary, "config", "check", c.hosts[0].config], capture_output=True, text=True)
    assert check.returncode and re.search(r":1: cluster.encrypt: .*always.*auto, on or off", check.stderr), check
