"""origins.py: clients with a loopback address of their choice, and the PROXY protocol as a proxy writes it."""
import ipaddress
import socket
import struct

from wire import TIMEOUT_S, Wire


class From(Wire):
    def __init__(self, source, port, preface=b""):
        self.sock = socket.create_connection(("127.0.0.1", port), TIMEOUT_S, (source, 0))
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.data = b""
        self.send(preface)


def send(source, request, preface=b""):
    """Sends a request of sign.py on a connection of its own, in one piece with the preface."""
    with From(source, request.port, preface + request.bytes()) as w:
        return w.answer(request.method)


def v1(client):
    return f"PROXY TCP{ipaddress.ip_address(client).version} {client} {'::2' if ':' in client else '10.9.9.9'} " \
           "50000 443\r\n".encode()


def tlv(kind, value):
    return struct.pack(">BH", kind, len(value)) + value


def v2(client, more=b"", command=0x21):
    ip = ipaddress.ip_address(client)
    addresses = ip.packed + bytes(len(ip.packed)) + struct.pack(">HH", 50000, 443)
    return b"\r\n\r\n\0\r\nQUIT\n" + bytes([command]) + tlv(0x11 if ip.version == 4 else 0x21, addresses + more)


def tls_tlv(version, flags=1):
    return tlv(0x20, bytes([flags, 0, 0, 0, 1]) + tlv(0x21, f"TLSv{version}".encode()))
