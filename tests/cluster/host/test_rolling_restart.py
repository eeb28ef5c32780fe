"""Hosts restart one after the other under load. A stopping host waits for the heal that needs its chunks.

A stop that `kofn ready stop` approves harms no client. KOFN_TEST_SEED chooses other states."""
import os
import random
import signal
import subprocess

import pytest

import remains
from cluster import SOURCE
from growing import add_hosts, apply
from heal_bed import FILE, away, logs, metric, says, start, status, stored, whole
from program import kofn
from rolling import Load, restart
from wire import eventually, running

pytestmark = pytest.mark.slow

FULL = {"KOFN_DRIVE_RESERVE_BYTES": "1000TiB"}
FREE = "kofn_capacity_usable_free_bytes"


def test_rolls():
    """one retry mends every request of a rolling restart"""
    with running(server="workers: 2") as c:
        c.wait_whole()
        with Load(c) as load:
            for host in c.hosts:
                restart(host, load)
        assert not load.failures(retries=1), load.failures(retries=1)


def test_hands_over():
    """a stopping host serves its drives until the others can do without them"""
    with stored(repair="bandwidth: 512KiB") as (c, store):
        with away(c, c.hosts[2]):
            store.fill("missed", 16, [FILE])
        c.wait_same_sight()
        assert c.hosts[1].kill(signal.SIGTERM) == 0
        store.check()


def test_gives_up():
    """a heal that stands still does not hold a stopping host for the whole grace"""
    with stored(server="shutdown_grace: 1h") as (c, store):
        c.hosts[2].kill()
        store.fill("missed", 3, [FILE])
        start(c, c.hosts[2], env={"KOFN_REPAIR_BANDWIDTH": "0"})
        c.wait_same_sight()
        assert c.hosts[1].kill(signal.SIGTERM) == 0
        logs(c.hosts[1], r"\d objects and parts cannot be read until this host is back")


@pytest.mark.parametrize(("hosts", "pool", "silent"), [(3, "2+1", 2), (6, "4+2", 3)], ids=["lacks", "holds"])
def test_silent_peer(hosts, pool, silent):
    """a host that is connected but misses a poll may yet be healed, but a stop does not rely on its chunks"""
    with stored(hosts=hosts, pool=pool, repair="bandwidth: 0") as (c, store):
        stopping, late = c.hosts[1:3]
        with away(c, late):
            store.fill("missed", 3, [FILE])
        c.wait_same_sight()
        eventually("the queue", lambda: status(stopping)["heal"]["queued"] >= 3)
        c.hosts[silent].kill(signal.SIGSTOP)
        assert stopping.kill(signal.SIGTERM) == 0
        assert "waiting for the heal of" in stopping.log_text()


def maintenance(host):
    return host.cluster.request("GET", "/minio/health/cluster?maintenance=true", host=host, auth=False).status


def test_approved_under_load():
    """each host gets its approval while clients write"""
    with running(server="workers: 2") as c, Load(c, clients=2) as load:
        for host in c.hosts:
            eventually("the approval", lambda host=host: host.ready("stop") and maintenance(host) == 200)
            restart(host, load)
    assert not load.failures(retries=1), load.failures(retries=1)


def see_each_other(c):
    alive = [host for host in c.hosts if host.alive()]
    for host in alive:
        c.wait_sight(host, alive)


def refusal(host, exit_status):
    """Returns the reason if the stop is refused with this status. A drive that answers late causes another one."""
    said = kofn(host, "ready", "stop", ends=None)
    assert said.returncode != 0, said
    return said if said.returncode == exit_status else ""


def test_heal_has_its_own_exit_status():
    """on status 1 the chart's hook would wait for a day, and not for stop.healSeconds"""
    with stored() as (c, store):
        kofn(c, "heal", "bandwidth", "0")
        enter_state(store, "healing", c.hosts[2])
        eventually("the refusal", lambda: "n3/d1 has yet to heal" in refusal(c.hosts[0], 3))


@pytest.mark.parametrize(("answer", "options", "rolls"),
                         [(0, [], True), (1, [], False), (2, [], True), (3, [], False), (1, ["--no-heal"], True)])
def test_roll_script_asks(answer, options, rolls):
    """roll.sh, with shell functions in place of Docker, restarts no host whose stop is refused"""
    fakes = {"docker": f"if [[ $* == *'ready stop' ]]; then echo the reason; return {answer}; fi",
             "docker-compose": "if [ $1 = up ]; then echo restarted; else echo n1; fi", "sleep": ":"}
    script = "".join(f"{name}() {{ {body}; }}\n" for name, body in fakes.items()) + 'source "$0"'
    done = subprocess.run(["bash", "-c", script, SOURCE / "docker/roll.sh", *options], capture_output=True, text=True,
                          env={"PATH": os.environ["PATH"]}, timeout=120)
    assert (done.returncode == 0) == ("restarted" in done.stdout) == ("the reason" not in done.stderr) == rolls, done


def test_full_drives():
    """the checks, the metrics and the advice agree with the status while one drive after the other is full"""
    with stored() as (c, store):
        n1, n2, n3 = c.hosts

        def free_space_agrees(*hosts):
            third = pytest.approx(status(n1)["summary"]["free_bytes"] / 3, rel=0.05)
            return all(metric(h, FREE) == third for h in hosts)
        store.fill("k", 6)
        eventually("healthy", lambda: metric(n1, "kofn_status") == 0 and free_space_agrees(n1, n2, n3))
        n3.kill(signal.SIGTERM)
        c.wait_sight(n1, [n3], up=False)
        assert metric(n1, "kofn_status") > 0
        eventually("every object counts", lambda: status(n1)["pools"][-1]["with_chunk_offline"] == 6)
        eventually("the free space", lambda: free_space_agrees(n1, n2))
        start(c, n3, env=FULL)
        eventually("the refusal", lambda: "n3/d1 is full" in refusal(n2, 4))
        assert maintenance(n2) == 412
        eventually("the full host may stop", lambda: maintenance(n3) == 200)
        says(c, "action: look for other programs' files on the file system of n3/d1", "status")
        n2.kill(signal.SIGTERM)
        start(c, n2, env=FULL)
        eventually("read-only", lambda: metric(n1, "kofn_status") == 2 and not any(metric(h, FREE) for h in c.hosts))


def begin_rebalance(c):
    """Returns while a step that moves objects is under way."""
    c.env["KOFN_REPAIR_BANDWIDTH"] = "100KiB"
    new, = add_hosts(c, 1)
    apply(c)
    eventually("a chunk on the new host", lambda: remains.chunk_files(new.drives[0]))
    see_each_other(c)


def enter_state(store, state, host):
    """Repairs are paused, so the state lasts."""
    host.kill(signal.SIGTERM)
    if state == "full":
        start(store.c, host, env=FULL)
    see_each_other(store.c)
    store.fill(f"{state}-{host.id}-", random.randint(4, 8), (100, FILE))
    if state == "healing":
        start(store.c, host)
    see_each_other(store.c)


@pytest.mark.parametrize("state", ["full", "healing", "rebalancing", "degraded"])
def test_approved_stops(state):
    """in a random state, hosts are killed for as long as one is approved, and clients can still read and write"""
    k, m = random.choice([(2, 1), (3, 2)])
    with stored(hosts=k + m, pools=[("default", f"{k}+{m}", f", write_quorum: {k}")]) as (c, store):
        store.fill("k", 12, (100, FILE))
        whole(c)
        states = random.sample(["full", "healing", "degraded"], random.randrange(m))
        print(f"{k}+{m}", state, *states)
        if state == "rebalancing":
            begin_rebalance(c)
        else:
            states.append(state)
        kofn(c, "heal", "bandwidth", "0")
        hosts = random.sample(c.hosts, len(c.hosts))
        for name, host in zip(states, hosts, strict=False):
            enter_state(store, name, host)
        for host in reversed(hosts):  # The sound hosts come first, because their stop does the harm.
            said = kofn(host, "ready", "stop", ends=None)
            print(host.id, said.strip())
            if said.returncode == 0:
                host.kill()
                store.check()
                store.fill(f"without-{host.id}-", 4)
        store.check()
