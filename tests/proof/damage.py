"""Damage to the files of one stopped drive is that drive's fault, and no more.

Each layout's store is written once. A trial restores a copy, and damages the index, log, segments, chunk files or a
small file of one drive, or a file of its host's state directory: with flipped bits, a zeroed page, or a page that has
its older contents. Then come reads and writes, perhaps a rebalance or a bucket move, and a scrub, while an operator
follows the advice of the status. At last the trial pulls as many other drives as the status allows, and reads again.

No host may die. With redundancy, every GET and list must be right at once. A lone drive must never give wrong bytes,
may lose only what the damage can have hit, and must report the loss before a client gets a 404 or an older value.

`--seed SEED --trial N` repeats the choices of one trial. The store gets new random ids, which can move the damage to
another entry. For the same bytes, give both runs `--stores DIR`. Trials mostly wait, so several run side by side.
"""
import collections
import concurrent.futures
import itertools
import os
import pathlib
import pickle
import queue
import shutil
import sys
import tempfile
import threading
import time

import suite
from damage_history import LAYOUTS, History
from damage_kinds import TARGETS
from damage_trial import Plan, Trial

TRIALS = {True: 20, False: 2000}  # short, whole
MEMORY = "/dev/shm"
JOB_BYTES = 200 << 20


class Campaign:
    def __init__(self, arguments, directory, work):
        self.arguments, self.directory, self.work = arguments, directory, work
        self.histories, self.idle = {}, {name: queue.SimpleQueue() for name in LAYOUTS}
        self.ended = threading.Event()

    def prepare(self, name):
        directory = (self.arguments.stores or self.work) / f"{self.arguments.seed}-{name}"
        if not (saved := directory / "history.pickle").exists():
            shutil.rmtree(directory, ignore_errors=True)
            history = History(directory, LAYOUTS[name], self.arguments.seed)
            saved.write_bytes(pickle.dumps(history))
        self.histories[name] = pickle.loads(saved.read_bytes())

    def run(self, plan):
        """Returns the commands that the operator needed, what a lone drive has lost, and what went wrong."""
        try:
            c = self.idle[plan.layout].get_nowait()  # A cluster keeps its ports until this process ends.
        except queue.Empty:
            c = LAYOUTS[plan.layout].cluster(tempfile.mkdtemp(dir=self.work))
        trial, started = Trial(plan, self.histories[plan.layout], c, self.arguments.hang, self.ended), time.monotonic()
        failure = trial.run()
        lost = "objects" if trial.lost else "nothing"
        if (failure or self.arguments.verbose) and not self.ended.is_set():
            suite.say(f"{'FAILED' if failure else 'passed'} {plan}; {trial.words}; {time.monotonic() - started:.1f} s; "
                      f"commands: {', '.join(dict.fromkeys(trial.commands)) or 'none'}; "
                      f"{failure or f'{lost} lost'}")
        for host in c.hosts:
            if failure and self.arguments.keep and host.log.exists():
                shutil.copy(host.log, self.directory / f"trial-{plan.number}-{host.id}.log")
            shutil.rmtree(host.dir, ignore_errors=True)
        self.idle[plan.layout].put(c)
        return set(trial.commands), lost, failure

    def run_all(self, plans):
        for name in dict.fromkeys(plan.layout for plan in plans):
            self.prepare(name)
        outcomes = []
        with concurrent.futures.ThreadPoolExecutor(self.arguments.jobs) as threads:
            try:
                for outcome in threads.map(self.run, plans):
                    outcomes.append(outcome)
                    if len(outcomes) % 100 == 0:
                        suite.say(f"{len(outcomes)} of {len(plans)} trials are done")
            finally:
                self.ended.set()
                threads.shutdown(cancel_futures=True)
        return outcomes


def plans_of(arguments):
    if arguments.trial:
        return [Plan(arguments.seed, number) for number in arguments.trial]
    plans = (Plan(arguments.seed, number) for number in itertools.count())
    wanted = (plan for plan in plans
              if plan.layout in (arguments.layout or LAYOUTS) and plan.target in (arguments.target or TARGETS))
    return list(itertools.islice(wanted, arguments.trials or TRIALS[arguments.short]))


def run(arguments, directory):
    plans, started = plans_of(arguments), time.monotonic()
    fits = os.access(MEMORY, os.W_OK) and shutil.disk_usage(MEMORY).free > (arguments.jobs + len(LAYOUTS)) * JOB_BYTES
    with tempfile.TemporaryDirectory(prefix="kofn-damage-", dir=MEMORY if fits else directory) as work:
        outcomes = Campaign(arguments, directory, pathlib.Path(work)).run_all(plans)
    failed = [plan.number for plan, (_, _, failure) in zip(plans, outcomes, strict=True) if failure]
    assert not failed, f"{len(failed)} of {len(plans)} trials fail; repeat one with --trial: {failed}"
    targets = collections.Counter(plan.target for plan in plans)
    commands = collections.Counter(command for used, _, _ in outcomes for command in used)
    losses = collections.Counter(lost for _, lost, _ in outcomes)
    done = f"{len(plans):,} trials at {', '.join(sorted({plan.layout for plan in plans}))} " \
           f"({', '.join(f'{targets[target]} {target}' for target in TARGETS if targets[target])})"
    return done, (f"{(time.monotonic() - started) / len(plans):.1f} s a trial; a lone drive lost objects in "
                  f"{losses['objects']}; the operator needed "
                  f"{', '.join(f'`{command}` in {count}' for command, count in commands.most_common()) or 'nothing'}")


def more(parser):
    parser.add_argument("--trials", type=int, metavar="COUNT", help="in place of 2,000, or 20 with --short")
    parser.add_argument("--trial", type=int, nargs="+", metavar="N", help="runs only these trials of the seed")
    parser.add_argument("--layout", nargs="+", choices=LAYOUTS, help="skips the trials of other layouts")
    parser.add_argument("--target", nargs="+", choices=TARGETS, help="skips the trials that damage other files")
    parser.add_argument("--jobs", type=int, default=8, help="trials that run side by side")
    parser.add_argument("--stores", type=lambda text: pathlib.Path(text).resolve(), metavar="DIR",
                        help="keeps the undamaged stores here, and uses those that it finds")
    parser.add_argument("--hang", type=float, default=180, metavar="SECONDS", help="after which a step hangs")
    parser.add_argument("--verbose", action="store_true", help="also prints the trials that pass")


if __name__ == "__main__":
    sys.exit(suite.main("damage", __doc__, run, more))
