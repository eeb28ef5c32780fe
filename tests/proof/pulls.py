"""pulls.py: as many hosts as a pool survives are pulled in the middle of writes, by kill, pause or cut.

Clients overwrite keys through all hosts in every way (cluster/bed/overwriting.py). Each host has a network namespace
and a cable of 1 Gbit/s. From the moment of the pull, the other hosts are asked for every key and every kind of list,
once. A violation would be: an answer that is neither the old nor the new value, a request without an answer, or a
write that fails although only one host is away. The time to the last answer is only reported; the simulator demands
`peer_timeout` + 2 s.

That it can fail: a build of level 2 leaves keys and lists at 503 after most pulls, and at 2+1 after a few.
"""
import collections
import itertools
import multiprocessing
import random
import shutil
import signal
import sys
import time

import netns
import suite
from cluster import Cluster
from overwriting import Clients
from suite import say

FAULTS = ("kill", "pause", "cut")
# The pulls of each layout, by peer_timeout in seconds. Only the default would show a request that waits for it twice.
PULLS = {1: 100, 5: 6}
PULLS_SHORT = {5: 3}  # On a busy machine, the remaining hosts would miss a timeout of a second.
LANES = 2  # Layouts run side by side, because a pull is mostly waiting.
# hosts, drives of each, pool, and the hosts that are pulled at once
LAYOUTS = {"3x2": (3, 2, "4+2", 1), "6x1": (6, 1, "4+2", 2), "3x3": (3, 3, "6+3", 1), "3x1": (3, 1, "2+1", 1)}

Outcome = collections.namedtuple("Outcome", "timeout_s bad slowest acknowledged unknown")


class Puller:
    def __init__(self, c, net, numbers):
        self.c, self.net, self.numbers = c, net, numbers
        self.clients = Clients(c)
        self.slowest = collections.defaultdict(float)
        c.wait_whole()

    def take(self, gone, how):
        if how == "cut":
            self.net.plug([h.index for h in gone], False)
            return
        for host in gone:
            host.process.send_signal(signal.SIGKILL if how == "kill" else signal.SIGSTOP)

    def give_back(self, gone, how):
        if how == "cut":
            self.net.plug([h.index for h in gone], True)
            return
        for host in gone:
            if how == "pause":
                host.kill(signal.SIGCONT)
            else:
                host.kill()
                host.start()

    def pull(self, count, how):
        """Returns the violations."""
        gone = self.numbers.sample(self.c.hosts, count)
        rest = [h for h in self.c.hosts if h not in gone]
        self.clients.start(self.numbers.randrange(10, 100))
        self.take(gone, how)
        pulled = time.monotonic()
        found = self.clients.ask(rest)
        seconds = time.monotonic() - pulled
        self.slowest[how] = max(self.slowest[how], seconds)
        if count == 1 and not found:
            found = self.clients.write(rest)
        if found:
            say("\n  ".join([f"{how} of {' and '.join(h.id for h in gone)}:", *found]))
            say(self.clients.where(rest[0], found))
        self.give_back(gone, how)
        # An interrupted write may have left out a drive. The cluster is not whole until the sweep has decided that row,
        # so the next pull would be one failure too many. A newer write ends that sooner.
        late = self.clients.recover() or self.clients.write(self.c.hosts)
        for why in late:
            say(f"after the return from a {how}: {why}")
        return found + late


def run_layout(name, timeout_s, pulls, net, arguments, directory):
    hosts, drives, pool, count = LAYOUTS[name]
    faults = [how for how in arguments.faults if net or how != "cut"]
    wires = {"addresses": net.addresses, "prefixes": net.prefixes} if net else {}
    with Cluster(directory / f"{name}-{timeout_s}", hosts, drives, pool, settings="trash_delay: 5s",
                 server=f"peer_timeout: {timeout_s}s\nallow_plain_basic: true", repair="bandwidth: 1GiB", **wires) as c:
        puller = Puller(c.start(), net, random.Random(arguments.seed + name))
        began = time.monotonic()
        bad = sum(bool(puller.pull(count, faults[i % len(faults)])) for i in range(pulls))
        say(f"{name}, {pool}, peer_timeout {timeout_s} s: {bad} of {pulls} pulls had a violation; "
            f"{time.monotonic() - began:.0f} s")
        c.wait_whole()
    if not bad:
        shutil.rmtree(c.dir)
    return Outcome(timeout_s, bad, puller.slowest, len(puller.clients.acknowledged), len(puller.clients.unanswered))


def run_lane(names, plan, arguments, directory, outcomes):
    """Runs as a process, in a network of its own."""
    why = netns.enter() or (None if shutil.which("tc") else "no tc")
    if why:
        say(f"skipped: cuts and cables of 1 Gbit/s at {' and '.join(names)} ({why})")
    net = None if why else netns.Net(max(LAYOUTS[name][0] for name in names))
    try:
        if net:
            net.shape("1gbit")
        for (timeout_s, pulls), name in itertools.product(plan.items(), names):
            outcomes.put(run_layout(name, timeout_s, pulls, net, arguments, directory))
    finally:
        if net:
            net.close()


def run_lanes(plan, arguments, directory):
    context = multiprocessing.get_context("fork")
    queue = context.SimpleQueue()
    lanes = [context.Process(target=run_lane, args=(arguments.layouts[i::LANES], plan, arguments, directory, queue))
             for i in range(min(LANES, len(arguments.layouts)))]
    for lane in lanes:
        lane.start()
    try:
        for lane in lanes:
            lane.join()
    finally:
        for lane in lanes:
            lane.terminate()
            lane.join()
    assert not any(lane.exitcode for lane in lanes), "a layout ended early; its error stands above"
    return [queue.get() for _ in itertools.product(plan, arguments.layouts)]


def slowest(outcomes, timeout_s):
    seconds = {how: max(o.slowest[how] for o in outcomes if o.timeout_s == timeout_s) for how in outcomes[0].slowest}
    return f"with {timeout_s} s " + ", ".join(f"{s:.1f} s ({how})" for how, s in seconds.items())


def run(arguments, directory):
    plan = {arguments.timeout: arguments.pulls} if arguments.pulls else PULLS_SHORT if arguments.short else PULLS
    outcomes = run_lanes(plan, arguments, directory)
    assert not any(o.bad for o in outcomes), f"{sum(o.bad for o in outcomes)} pulls had a violation"
    layouts = ", ".join("{2} on {0}x{1} drives without {3} of the hosts".format(*LAYOUTS[n]) for n in arguments.layouts)
    return (" and ".join(f"{pulls} pulls with a `peer_timeout` of {s} s" for s, pulls in plan.items()) +
            f" ({', '.join(outcomes[0].slowest)} in turn) in each layout: {layouts}",
            f"0 blocked keys or lists; {sum(o.acknowledged for o in outcomes):,} writes acknowledged, "
            f"{sum(o.unknown for o in outcomes):,} outcomes unknown; longest time from a pull to the last answer "
            + ", and ".join(slowest(outcomes, s) for s in plan))


def more(parser):
    parser.add_argument("--layouts", nargs="+", choices=list(LAYOUTS), default=list(LAYOUTS), help="hosts x drives")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=FAULTS)
    parser.add_argument("--pulls", type=int, help="of each layout")
    parser.add_argument("--timeout", type=int, default=1, help="the peer_timeout for --pulls, in seconds")


if __name__ == "__main__":
    sys.exit(suite.main("pulls", __doc__, run, more))
