"""test_recent.py: any host reports the traffic, warnings and uptime of all hosts, and names those that are missing."""
import random
import time

from user_keys import basic
from wire import eventually, expect


def ask(c, route):
    return c.hosts[0].admin_json(f"/admin/v1/{route}")


def total(c, name, span="24h"):
    return sum(point[name] for point in ask(c, f"traffic?range={span}")["points"] if point)


def test_traffic_of_all_hosts(c):
    c.make_bucket("counted")
    for host in c.hosts:
        expect(c.put("counted", host.id, random.randbytes(1 << 20), host=host), 200)
        expect(c.get("counted", "none", host=host), 404)
    expect(c.get("counted", "n1", host=2), 200)
    for span in ("24h", "5m"):
        eventually(span, lambda s=span: total(c, "bytes_in", s) >> 20 == 3 and total(c, "bytes_out", s) >> 20 == 1
                   and total(c, "errors_4xx", s) == 3 and total(c, "requests", s) >= 8)
    day = ask(c, "traffic")
    assert len(day["points"]) == 288 and day["points"][0] is None
    assert (day["end_ms"] - day["start_ms"]) // day["step_ms"] == 287
    assert all(0 < p["p50_ms"] <= p["p99_ms"] for p in day["points"] if p and p["requests"])
    for bad in ("", "1h", "24h" * 100):
        assert c.hosts[0].request_admin("GET", f"/admin/v1/traffic?range={bad}")[0] == 400


def test_repeated_warnings_are_counted(c):
    for _ in range(3):
        expect(c.get("counted", "n1", host=1, headers=basic(c.access_key, "wrong-secret")), 403)
    [warning] = eventually("the warning", lambda: [w for w in ask(c, "warnings")["warnings"]
                                                   if "sign-in" in w["text"] and w["count"] == 3])
    assert (warning["host"], warning["level"]) == ("n2", "warn")
    assert "from=127.0.0.1" in warning["text"] and "wrong-secret" not in warning["text"]


def test_offline_and_restarted_host(c):
    def coverage():
        return [point["hosts"] if point else 0 for point in ask(c, "traffic?range=5m")["points"]]

    c.hosts[2].kill()
    c.wait_sight(c.hosts[0], c.hosts[2:], up=False)
    for route in ("traffic", "warnings"):
        assert [host["state"] for host in ask(c, route)["hosts"]] == ["ok", "ok", "offline"]
    assert ask(c, "status")["hosts"][2]["uptime_seconds"] is None
    eventually("an interval of two hosts", lambda: max(coverage()) == 2)
    restarted = time.monotonic()
    c.wait_ready([c.hosts[2].start()])
    assert 2 in eventually("an interval of all hosts", lambda: 3 in (seen := coverage()) and seen)
    uptime = eventually("the uptime", lambda: ask(c, "status")["hosts"][2]["uptime_seconds"])
    assert uptime <= time.monotonic() - restarted
    times = [warning["time_ms"] for warning in ask(c, "warnings")["warnings"]]
    assert len(times) > 1 and times == sorted(times, reverse=True)
