"""damage_trial.py: one trial of the suite `damage`, with the client that judges it and the operator who repairs."""
import contextlib
import http.client
import itertools
import json
import os
import random
import re
import shlex
import shutil
import signal
import time
import urllib.parse

from damage_history import KEPT, LAYOUTS, PLAIN, name_of
from damage_kinds import KINDS, TARGETS, Damage
from program import kofn
from wire import xml_of

SEQUELS = ("scrub", "rebalance", "move")
POLL_S = 0.1
REFUSED = 2  # the exit status of a host that refuses to start
FAILED = "failed"  # in place of a value: a 5xx, or a body that breaks off
# The operator polls the status in place of waiting, and takes no precautions.
SKIPPED = ("kofn heal watch", "kofn cluster status --wait", "kofn rescue")


class Plan:
    """The choices of trial `number`. Consecutive trials take the layouts in turn."""

    def __init__(self, seed, number):
        self.number, self.rng = number, random.Random(f"{seed}-{number}")
        self.layout = list(LAYOUTS)[number % len(LAYOUTS)]
        self.target, = self.rng.choices(list(TARGETS), list(TARGETS.values()))
        self.kind, self.sequel = self.rng.choice(KINDS), self.rng.choice(SEQUELS)
        self.moment = "killed" if self.rng.random() < (0.9 if self.target == "log" else 0.4) else "stopped"
        self.reads_first = self.rng.random() < 0.75  # Reads can find the damage before the sequel meets it.
        self.patience_s = self.rng.choice((0, 3))  # for which the operator leaves a problem to the host

    def __str__(self):
        return f"trial {self.number}: {self.layout}, {self.moment}, {self.target}, {self.kind}, {self.sequel}"


class Trial:
    """`c` is a stopped cluster of the history's layout. A wait fails after `hang_s`, or once `ended` is set."""

    def __init__(self, plan, history, c, hang_s, ended):
        self.plan, self.rng, self.history, self.c, self.hang_s, self.ended = plan, plan.rng, history, c, hang_s, ended
        self.values = {path: list(values) for path, values in history.values.items()}
        self.lone = history.layout.m == 0
        self.named, self.trusted = set(), False  # what kofn has said about its losses
        self.lost, self.commands, self.problem, self.tries = set(), [], (None, 0.0), {}
        self.running, self.status = [], {}
        self.words, self.said = "", ""  # the damage, and the output of the last command

    # ---- hosts ----

    def start(self, hosts):
        self.running += hosts
        for host in hosts:
            host.start()
        self.wait("the hosts start", lambda: all(self.has_started(host) for host in hosts), tend=False)

    def has_started(self, host):
        if not host.alive() and host.process.returncode == REFUSED:
            self.follow_refusal(host)
        assert host.alive() or host.process.returncode == REFUSED, "its start has failed"
        try:
            return host.request_admin("GET", "/admin/v1/status")[0] == 200
        except OSError:
            return False

    def follow_refusal(self, host):
        """A host may refuse to start on a damaged state file, or if its only drive is unusable."""
        said = host.log_text().splitlines()[-1]
        assert "refusal" not in self.commands, f"{host.id} refuses to start again: {said}"
        if damaged := re.search(r"(\S+/state/\S+) is damaged.* move it away", said):
            os.unlink(damaged[1])
        else:
            assert "replace the drive" in said and host.drives == [self.drive] and not self.lone, \
                f"{host.id} refuses to start: {said}"
            self.mount_new_disk()
        self.commands.append("refusal")
        host.start()

    def mount_new_disk(self):
        shutil.rmtree(self.drive)
        self.drive.mkdir()

    def stop(self, host):
        self.running.remove(host)
        assert (status := host.kill(signal.SIGTERM)) == 0, f"{host.id} stops with {status}"

    def assert_alive(self):
        for host in self.running:
            assert host.alive(), "a host must keep running"

    def wait(self, what, condition, tend=True):
        end = time.monotonic() + self.hang_s
        while True:
            if tend:
                self.tend()
            if condition():
                return
            problem = self.status.get("summary", {}).get("problem")
            assert time.monotonic() < end, f"waited in vain until {what}; the status says: {problem or 'healthy'}"
            assert not self.ended.wait(POLL_S), "the suite was ended"

    # ---- the operator ----

    def look(self):
        self.assert_alive()
        self.status = self.host.admin_json("/admin/v1/status")
        return self.status["summary"]

    def drives(self):
        return [drive for host in self.status["hosts"] for drive in host["drives"] if drive["state"] != "gone"]

    def tend(self):
        """Reads the status, and follows its advice. A procedure that has failed twice gives way to its alternative."""
        summary = self.look()
        if summary["code"] != self.problem[0]:
            self.problem = (summary["code"], time.monotonic())
        if not summary["code"] or time.monotonic() < self.problem[1] + self.plan.patience_s:
            return
        if summary["code"] == "objects_unreadable":
            return self.forget()
        numbers = list(itertools.accumulate(step["alternative"] for step in summary["steps"]))
        chosen = self.tries.get(summary["code"], 0) // 2
        assert chosen <= max(numbers, default=0), f"the advice does not work: {summary['problem']}; {self.said}"
        for step in (step for step, number in zip(summary["steps"], numbers, strict=True) if number == chosen):
            if not self.follow(step):
                self.tries[summary["code"]] = self.tries.get(summary["code"], 0) + 1
                break

    def follow(self, step):
        command = step["next"] or ""
        assert "for a new store" not in step["action"], f"only a rescue is left: {self.status['summary']['problem']}"
        if not command.startswith("kofn ") or command.startswith(SKIPPED):
            return True
        words = shlex.split(command)[1:]
        if words[:2] == ["drive", "replace"]:
            assert words[2] == self.drive_name, f"the status wants a sound drive replaced: {command}"
            self.mount_new_disk()
        self.commands.append(" ".join(word for word in words if "/" not in word))
        self.said = kofn(self.host, *words, ends=None)
        self.trusted |= "--trust" in words
        self.named |= set(re.findall(r"(?m)^  (\S+): parts are lost", self.said.stdout))
        self.problem = (None, 0.0)
        return self.said.returncode == 0

    def losses(self):
        return [json.loads(line) for line in kofn(self.host, "lost", "list", "--json", ends=None).stdout.splitlines()]

    def forget(self):
        """Deletes the objects that kofn lists as lost or damaged, which block a move and the verdict `healthy`."""
        states = {f"{loss['bucket']}/{loss['key']}": loss["state"] for loss in self.losses() if "key" in loss}
        lost = {name for name, state in states.items() if state == "lost"}
        assert self.lone or not lost, f"kofn lists {sorted(lost)} as lost"
        if lost:
            self.named |= lost
            self.commands.append("lost forget")
            self.said = kofn(self.host, "lost", "forget", "--yes", ends=None)
        elif self.lone:
            damaged = set(re.findall(r"(?m)^(\S+): .*set aside", kofn(self.host, "heal", "list", ends=None).stdout))
            damaged |= {name for name, state in states.items() if state == "damaged"}
            self.named |= damaged
            for path in self.values:
                if name_of(path) in damaged and (path.startswith(f"/{PLAIN}/") or "?" in path):
                    self.commands.append("heal list")
                    self.c.request("DELETE", path, host=self.host)

    def is_healthy(self):
        return self.status["summary"]["verdict"] == "healthy" and self.status["heal"]["whole"] and \
            all(drive["up"] for drive in self.drives())

    def command(self, *words, **options):
        """Repeats a command while kofn refuses it, as it may until a drive is back."""
        def accepted():
            self.said = kofn(self.host, *words, ends=None, **options)
            return self.said.returncode == 0
        self.wait(f"`kofn {' '.join(words)}` is accepted", accepted)

    # ---- the client ----

    def get(self, connection, path):
        """Returns (body, ETag), None or FAILED."""
        connection.request("GET", path, headers=self.c.auth())
        answer, pieces = connection.getresponse(), []
        with contextlib.suppress(ConnectionResetError):
            pieces.extend(iter(answer.read1, b""))
        body = b"".join(pieces)
        if answer.length:
            connection.close()
            assert any(value and value[0].startswith(body) for value in self.values[path]), f"{path}: wrong bytes"
            return FAILED
        answer.close()
        assert answer.status in (200, 404) or answer.status >= 500, f"GET {path}: {answer.status} {body[:300]!r}"
        return (body, answer.headers["ETag"]) if answer.status == 200 else None if answer.status == 404 else FAILED

    def listing(self, bucket, versions):
        """Returns the size and ETag of each path, or FAILED."""
        found, after = {}, {}
        while True:
            query = ("versions" if versions else "list-type=2") + "&max-keys=70&" + urllib.parse.urlencode(after)
            answer = self.c.request("GET", f"/{bucket}?{query}", host=self.host)
            if answer.status >= 500:
                return FAILED
            assert answer.status == 200, f"the list of {bucket}: {answer}"
            page = xml_of(answer)
            for entry in page.iter("Version" if versions else "Contents"):
                path = f"/{bucket}/{entry.findtext('Key')}" + versions * f"?versionId={entry.findtext('VersionId')}"
                assert path in self.values and path not in found, f"a list has a stray {path}"
                found[path] = (int(entry.findtext("Size")), entry.findtext("ETag"))
            if page.findtext("IsTruncated") != "true":
                return found
            after = {"key-marker": page.findtext("NextKeyMarker"),
                     "version-id-marker": page.findtext("NextVersionIdMarker")} if versions else \
                {"continuation-token": page.findtext("NextContinuationToken")}

    def judge(self, what, path, found, values, final):
        """Only a lone drive may fail a request. It may go back to an earlier value once kofn has reported the loss."""
        if found == values[-1] or (found == FAILED and self.lone and not final):
            return
        words = "fails" if found == FAILED else "lacks" if found is None else "has an old value of"
        assert found == FAILED or found in values, f"{what} has a value of {path[:80]} that was never written"
        assert self.lone, f"{what} {words} {path[:80]}"
        assert name_of(path) in self.named or (self.trusted and found != FAILED), \
            f"{what} {words} {path[:80]}, and kofn has not reported that loss"
        self.lost.add(name_of(path))

    def check(self, when, final=False):
        connection = self.c.connection(self.host, self.hang_s)
        try:
            for path, values in self.values.items():
                self.judge(f"{when}, a GET", path, self.get(connection, path), values, final)
        except (OSError, http.client.HTTPException) as e:
            raise AssertionError(f"{when}, GET {path[:80]}: {e!r}") from e
        finally:
            connection.close()
        for bucket, versions in ((PLAIN, False), (KEPT, False), (KEPT, True)):
            found = self.listing(bucket, versions)
            assert found != FAILED or (self.lone and not final), f"{when}, the list of {bucket} fails"
            for path, values in self.values.items():
                if found != FAILED and path.startswith(f"/{bucket}/") and ("?" in path) == versions:
                    listed = [value and (len(value[0]), value[1]) for value in values]
                    self.judge(f"{when}, a list", path, found.get(path), listed, final)
        if self.plan.target == "log":
            assert self.lost <= self.history.logged, f"{when}, {self.lost - self.history.logged} are lost too"
        else:
            assert len(self.lost) <= self.damage.objects, \
                f"{when}, {len(self.lost)} objects are lost, but the damage has hit {self.damage.objects} at most"

    def write(self):
        """Adds a few objects. Writes may have to wait for the drive, because 1+1 has no quorum without it."""
        for number, size in enumerate((100, 6000, 20_000)):
            path = f"/{PLAIN}/object{self.rng.randrange(200):03}new{number}"
            body = self.rng.randbytes(size * self.history.layout.k)

            def stored(path=path, body=body):
                answer = self.c.request("PUT", path, body, host=self.host)
                assert answer.status == 200 or answer.status >= 500, f"PUT {path}: {answer}"
                self.values[path] = [(body, answer.headers["ETag"])]
                return answer.status == 200
            if not stored():
                self.wait(f"{path} is written", stored)

    # ---- the steps ----

    def rebalance(self):
        """Gives the slots of one drive, which may be the damaged one, to a new drive."""
        host = self.rng.choice(self.c.hosts)
        self.spare = host.dir / "spare"
        self.spare.mkdir()
        host.drives[self.rng.randrange(len(host.drives))] = self.spare
        for each in self.c.hosts:
            self.c.write_config(each)
        self.command("cluster", "apply", str(self.host.config), "--force")

        def ended():
            moves = self.status["moves"]
            return moves["layout"] and not moves["slots_left"] and not moves["slots_moving"]
        self.wait("the rebalance ends", ended)

    def move(self):
        for bucket in (PLAIN, KEPT):
            self.command("bucket", "move", bucket, "other", "--force")

        def ended():
            status, body = self.host.request_admin("GET", "/admin/v1/buckets")
            if b"after a scrub" in body and "scrub start" not in self.commands:
                self.commands.append("scrub start")
                self.command("scrub", "start")
            return status == 200 and all((b["pool"], b["phase"]) == ("other", "none")
                                         for b in json.loads(body)["buckets"])
        self.wait("the buckets have moved", ended)

    def scrub(self):
        self.wait("the status is healthy", self.is_healthy)
        self.command("scrub", "start")
        self.wait("the scrub has ended, and the status is healthy",
                  lambda: self.is_healthy() and not any(d.get("scrub", {"runs": True})["runs"] for d in self.drives()))

    def pull(self):
        """Takes away as many drives as the status allows, so that reads need the damaged drive and a new one."""
        self.look()  # Its summary counts the drives as one, because they share a disk.
        allowed = min(pool["more_losses_reads"] for pool in self.status["pools"] if not pool["system"])
        assert allowed == self.history.layout.m, f"the status is healthy, but says: {self.status['pools']}"
        others = [(host, drive) for host in self.c.hosts for drive in host.drives
                  if drive not in (self.drive, self.spare)]
        if len(others) < allowed:
            others += [(host, self.spare) for host in self.c.hosts if self.spare in host.drives]
        pulled = self.rng.sample(others, allowed)
        hosts = [host for host in self.c.hosts if host in dict(pulled)]
        for host in hosts:
            self.stop(host)
        for _, drive in pulled:
            drive.rename(drive.with_suffix(".pulled"))
        self.start([host for host in hosts if len(host.drives) > 1])
        self.host = self.host if self.host in self.running else self.running[0]
        self.wait("the host is ready", lambda: self.host.ready("read"), tend=False)

    def steps(self):
        plan, history = self.plan, self.history
        history.restore(plan.moment, self.c)
        self.host = self.rng.choice(self.c.hosts)  # Clients use the host of the damaged drive, which prefers it.
        self.drive, self.spare = self.rng.choice(self.host.drives), None
        self.drive_name = f"{self.host.id}/{self.drive.name}"
        moments = history.moments[:history.moments.index(plan.moment)]
        earlier = [history.dir / moment / self.host.id for moment in moments]
        self.damage = Damage(self.rng, plan.target, plan.kind, self.drive, earlier)
        self.words = f"{self.drive_name} has " + ", ".join(self.damage.words)
        self.start(list(self.c.hosts))
        self.wait("the host is ready", lambda: self.host.ready("read"), tend=self.lone)
        if plan.reads_first:
            self.check("after the start")
            self.write()
        if plan.sequel != "scrub":
            getattr(self, plan.sequel)()
            self.wait("the host is ready", lambda: self.host.ready("read"))
            self.check(f"after the {plan.sequel}")
        self.scrub()
        if not plan.reads_first:
            self.write()
            self.wait("the status is healthy", self.is_healthy)
        self.pull()
        self.check("at the end", final=True)
        self.assert_alive()
        for host in list(self.running):
            self.stop(host)

    def run(self):
        """Returns what went wrong, or None."""
        try:
            self.steps()
            return None
        except (AssertionError, OSError, http.client.HTTPException) as e:
            self.ended.wait(POLL_S)  # A dying host closes its connections before it can be reaped.
            dead = [f"{h.id} has ended with {h.process.returncode}; " for h in self.running if not h.alive()]
            return "".join(dead) + " ".join((str(e) if isinstance(e, AssertionError) else repr(e)).split())
        finally:
            for host in self.c.hosts:
                host.kill()
