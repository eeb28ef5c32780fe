"""rolling.py: clients that go on working while hosts restart, for tests and for the bench."""
import http.client
import itertools
import random
import signal
import threading
import time
from typing import Self

from cluster import Cluster, Host

BUCKET = "rolling"
KEYS = 40  # of each client
SIZES = (100, 4000, 4000, 150_000)
REQUESTS_PER_CONNECTION = 50
WAIT_S = 120


class Client(threading.Thread):
    """Writes, reads, lists and deletes keys of its own, and checks every answer.

    Like a load balancer it takes the next host if one refuses the connection. Anything else that goes wrong is a
    failure, and the client repeats that request at once."""

    def __init__(self, c: Cluster, number: int) -> None:
        super().__init__(daemon=True)
        self.c, self.prefix, self.random = c, f"{number}/", random.Random(number)
        self.connection = c.connection(c.hosts[0])
        self.bodies: dict[str, bytes] = {}
        self.failures: list[tuple[int, str]] = []  # with the number of the attempt
        self.requests = 0
        self.stops = self.finished = False

    def connect(self) -> None:
        for host in self.random.sample(self.c.hosts, len(self.c.hosts)):
            self.connection = self.c.connection(host)
            try:
                self.connection.connect()
                return
            except ConnectionError:
                continue

    def ask(self, method: str, path: str, body: bytes | None = None) -> tuple[int, bytes]:
        end = time.monotonic() + WAIT_S
        for attempt in itertools.count():
            try:
                if not self.connection.sock:
                    self.connect()
                self.connection.request(method, f"/{BUCKET}{path}", body, self.c.auth())
                answer = self.connection.getresponse()
                data = answer.read()
                if answer.status < 500:
                    break
                why = repr(data)
            except (OSError, http.client.HTTPException) as e:
                why = repr(e)
            self.connection.close()
            self.failures.append((attempt, f"{method} {path}: {why}"))
            assert time.monotonic() < end, why
            time.sleep(0.05 if attempt else 0)
        self.requests += 1
        if self.requests % REQUESTS_PER_CONNECTION == 0:
            self.connection.close()
        return answer.status, data

    def read(self, key: str) -> None:
        status, data = self.ask("GET", key)
        assert (status, data) == (200, self.bodies[key]) if key in self.bodies else status == 404, (key, status)

    def run(self) -> None:
        while not self.stops:
            key, dice = f"/{self.prefix}{self.random.randrange(KEYS)}", self.random.random()
            if dice < 0.4:
                self.bodies[key] = self.random.randbytes(self.random.choice(SIZES))
                assert self.ask("PUT", key, self.bodies[key])[0] == 200
            elif dice < 0.45:
                self.bodies.pop(key, None)
                assert self.ask("DELETE", key)[0] == 204
            elif dice < 0.5:
                assert self.ask("GET", f"?prefix={self.prefix}")[1].count(b"<Key>") == len(self.bodies)
            else:
                self.read(key)
        for key in self.bodies:
            self.read(key)
        self.connection.close()
        self.finished = True


class Load:
    """Clients that work during a `with` block, and read everything back at its end."""

    def __init__(self, c: Cluster, clients: int = 4) -> None:
        c.make_bucket(BUCKET)
        self.clients = [Client(c, i) for i in range(clients)]

    def __enter__(self) -> Self:
        for client in self.clients:
            client.start()
        return self

    def __exit__(self, kind: object, value: object, trace: object) -> None:
        for client in self.clients:
            client.stops = True
        for client in [] if kind else self.clients:
            client.join()
            assert client.finished, "a client got a wrong answer"

    @property
    def requests(self) -> int:
        return sum(client.requests for client in self.clients)

    def failures(self, retries: int) -> list[str]:
        """Returns the requests that so many retries did not mend."""
        return [why for client in self.clients for attempt, why in client.failures if attempt == retries]

    def wait(self, requests: int) -> None:
        """Waits for so many more requests, or until every client is stuck on one."""
        goal, failures = self.requests + requests, sum(len(client.failures) for client in self.clients)
        while self.requests < goal and sum(len(client.failures) for client in self.clients) < failures + requests:
            assert all(client.is_alive() for client in self.clients), "a client got a wrong answer"
            time.sleep(0.005)


def restart(host: Host, load: Load) -> None:
    """The host misses some writes. The call returns as soon as it is ready, which is before they are healed."""
    assert host.kill(signal.SIGTERM) == 0
    load.wait(50)
    host.cluster.wait_ready([host.start()])
