"""client.py: an S3 client that writes and reads while the cluster changes under it."""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import random
import threading

from engine import say

OBJECTS_MAX = 5000


def send(address, method, path, body=None, headers=None):
    """Returns status and body. The status is 0 if the host gives no answer."""
    try:
        with contextlib.closing(http.client.HTTPConnection(*address, timeout=60)) as connection:
            connection.request(method, path, body, headers or {})
            answer = connection.getresponse()
            return answer.status, answer.read()
    except (OSError, http.client.HTTPException) as error:
        return 0, repr(error).encode()


def sign_in(address, key, secret):
    return send(address, "PUT", "/api/session", json.dumps({"access_key": key, "secret_key": secret}))[0]


def content(number):
    return random.Random(number).randbytes(90_000 if number % 2 else 900)


class Client:
    """`addresses()` gives the hosts to ask. A request that fails is sent once more, to another host."""

    def __init__(self, addresses, user):
        self.addresses, self.user, self.written, self.retries = addresses, user, 0, 0
        self.ask("PUT", "/load")

    def ask(self, method, path, body=None):
        headers = {"Authorization": "Basic " + base64.b64encode(self.user.encode()).decode()}
        address = None
        for _ in range(2):
            address = random.choice([other for other in self.addresses() if other != address] or [address])
            status, answer = send(address, method, path, body, headers)
            if status == 200:
                return answer
            self.retries += 1
        raise AssertionError(f"{method} {path} at {address}: {status} {answer}")

    def write(self):
        self.ask("PUT", f"/load/{self.written}", content(self.written))
        self.written += 1

    def read(self, number):
        assert self.ask("GET", f"/load/{number}") == content(number), f"object {number} differs"

    def read_all(self):
        for number in range(self.written):
            self.read(number)

    @contextlib.contextmanager
    def working(self, what):
        over, before, self.retries = threading.Event(), self.written, 0

        def work():
            while not over.wait(0.1) and self.written < OBJECTS_MAX:
                self.write()
                self.read(random.randrange(max(0, self.written - 50), self.written))

        with concurrent.futures.ThreadPoolExecutor() as pool:
            worker = pool.submit(work)
            try:
                yield
            finally:
                over.set()
            worker.result()
        assert self.written > before
        self.read_all()
        say(f"{what}: {2 * (self.written - before)} requests meanwhile, {self.retries} sent twice, none failed")
