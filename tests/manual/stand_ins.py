"""stand_ins.py PROGRAM ARGUMENT...: apt and systemctl for follow.py, as far as the manual uses them.

follow.py copies this file into its directory, beside the program and the package's setup.sh. Any other use of these
programs is an error, so that a page cannot pass with a command that does nothing.
"""
import fcntl
import os
import pathlib
import signal
import socket
import subprocess
import sys

WORK = pathlib.Path(__file__).resolve().parent
PID, LOG, NOTIFY = pathlib.Path("/var/log/kofn.pid"), pathlib.Path("/var/log/journal"), "\0kofn-notify"


def start():
    """Runs the host as the unit does. The host inherits a lock on PID, and so holds it until it has ended."""
    with PID.open("a") as pid, LOG.open("a") as log, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
        fcntl.flock(pid, fcntl.LOCK_EX | fcntl.LOCK_NB)
        notify.bind(NOTIFY)
        notify.settimeout(0.2)
        host = subprocess.Popen([WORK / "bin/kofn", "server", "--config", "/etc/kofn/kofn.yaml"], cwd="/", umask=0o027,
                                user="kofn", group="kofn", extra_groups=[], env={"NOTIFY_SOCKET": "@" + NOTIFY[1:]},
                                stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=[pid.fileno()])
        PID.write_text(str(host.pid))
        while host.poll() is None:
            try:
                if b"READY=1" in notify.recv(4096):
                    return
            except TimeoutError:
                pass
    sys.exit(f"the host has ended with status {host.returncode}")


def is_running():
    with PID.open("a") as pid:
        try:
            fcntl.flock(pid, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def stop(how):
    with PID.open() as pid:
        os.kill(int(pid.read()), how)
        fcntl.flock(pid, fcntl.LOCK_EX)


def main():
    match sys.argv[1:]:
        case ["apt", "install", "-y", "./kofn.deb", "curl"]:
            subprocess.run([WORK / "setup.sh"], check=True)
        case ["systemctl", "start", "kofn"] | ["systemctl", "enable", "--now", "kofn"]:
            start()
        case ["systemctl", "stop", "kofn"]:
            stop(signal.SIGTERM)
        case ["systemctl", "enable", "kofn"]:
            pass  # These machines never boot again.
        case ["systemctl", "restart", "kofn"]:
            if is_running():
                stop(signal.SIGTERM)
            start()
        case ["systemctl", "reload", "kofn"]:
            subprocess.run([WORK / "bin/kofn", "reload", "--pid", PID.read_text()], user="kofn", check=True)
        case ["systemctl", "poweroff"]:
            stop(signal.SIGKILL)
        case other:
            sys.exit(f"there is no stand-in for {other}")


if __name__ == "__main__":
    main()
