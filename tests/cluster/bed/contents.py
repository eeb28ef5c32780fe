"""contents.py: seeded bodies that compress as real ones do."""
import json
import random


def web_log(size, seed=1):
    r, lines, length = random.Random(seed), [], 0
    while length < size:
        lines.append(f'192.0.{r.randrange(4)}.{r.randrange(256)} [{1_800_000_000 + length // 999}] '
                     f'"{r.choice(["GET", "GET", "PUT"])} /{r.choice(["items", "users", "img"])}/{r.randrange(10**5)}" '
                     f'{r.choice([200] * 9 + [404])} {r.randrange(40_000)} "Mozilla/5.0 (X11; Linux x86_64) Firefox"\n')
        length += len(lines[-1])
    return "".join(lines).encode()[:size]


def orders(size, line):
    r, lines, length = random.Random(2), [], 0
    while length < size:
        lines.append(line({"id": 10**6 + len(lines), "customer": f"c{r.randrange(50_000)}@example.org",
                           "day": f"2026-{r.randint(1, 12):02}-{r.randint(1, 28):02}", "items": r.randint(1, 9),
                           "total": r.randrange(10**5) / 100, "state": r.choice(["paid", "sent", "returned"])}) + "\n")
        length += len(lines[-1])
    return "".join(lines).encode()[:size]


def json_lines(size):
    return orders(size, json.dumps)


def csv_rows(size):
    return orders(size, lambda order: ",".join(map(str, order.values())))
