"""program.py: runs a command of kofn."""
import os
import subprocess
from typing import Any, Self

from cluster import BINARY, SANITIZER_WORDS, Cluster, Host

TIMEOUT_S = 300


class Output(str):
    """All that a command has printed, with its two streams and its exit status as attributes."""
    stdout: str
    stderr: str
    returncode: int

    def __new__(cls, done: "subprocess.CompletedProcess[str]") -> Self:
        self = super().__new__(cls, done.stdout + done.stderr)
        self.stdout, self.stderr, self.returncode = done.stdout, done.stderr, done.returncode
        return self


def kofn(*args: Any, host: int = 0, ends: int | None = 0, text: str = "", env: dict[str, Any] | None = None,
         binary: Any = BINARY, timeout: float = TIMEOUT_S, **options: Any) -> Output:
    """Runs a command with `text` as its input. Its exit status must be `ends`; with None, the caller judges it.

    If the first argument is a Host, the command goes to its admin port. A Cluster stands for its host number `host`.
    The command's environment is `env` and the options of the sanitizers. `options` are those of subprocess.run."""
    enter: list[str] = []
    if args and isinstance(args[0], Cluster | Host):
        at = args[0] if isinstance(args[0], Host) else args[0].hosts[host]
        args, binary, enter = (*args[1:], at.admin.removeprefix("http://")), at.cluster.binary, at.enter
    sanitizers = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
    done = subprocess.run([*enter, binary, *args], input=text, env=sanitizers | (env or {}), capture_output=True,
                          text=True, timeout=timeout, **options)
    assert ends in (None, done.returncode), f"{done.stderr[-400:]!r} from {done}"  # Reports cut long lines.
    assert not any(word in done.stderr for word in SANITIZER_WORDS), done
    return Output(done)
