"""test_events.py: the events in the release's queue go out before those of the feed, and a refused one blocks none."""
import signal

import release
from upgrading import level, start, stop, stop_all, wait_for_todays_level
from webhooks import OK, Receiver, add_webhooks, configured, metric, notifying
from wire import eventually, expect


def change(c, answers):
    """Each host writes the key, tags it and deletes that version."""
    tags = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"
    for host in c.hosts:
        put = expect(c.put("events", "key", b"x", host=host), 200)
        target = f"/events/key?versionId={put.headers['x-amz-version-id']}"
        answers += [put, expect(c.request("PUT", f"{target}&tagging", tags, host=host), 200),
                    expect(c.request("DELETE", target, host=host), 204)]


def outlast_a_refusal(c, r):
    """The old queue never runs empty, and passes to another host. The first comes back, and has the feed's lease."""
    first = eventually("a host sends", lambda: [h for h in c.hosts if metric(h, "sending")])[0]
    stop(c, first, signal.SIGTERM)
    eventually("another sends", lambda: any(metric(h, "sending") for h in c.hosts if h is not first))
    start(c, first)
    expect(c.put("events", "last", b"x"), 200)
    eventually("its event", lambda: any(e.key == "last" for e in r.taken))


def main():
    release.build()
    r = Receiver()
    r.answer = lambda event: b"HTTP/1.1 400 No\r\nContent-Length: 0\r\n\r\n" if event.key == "refused" else OK
    hook = f'name: hook, url: "{r.url}", pause_max: 1s'
    answers: list = []
    with configured("3 hosts", hook, binary=release.BINARY) as c:
        c.start()
        eventually("the release's level", lambda: all(level(h) == release.LEVEL for h in c.hosts))
        notifying(c, "events", versioned=True)
        expect(c.put("events", "refused", b"x"), 200)
        change(c, answers)
        stop_all(c)
        for host in c.hosts:
            c.write_config(host)
            add_webhooks(host, hook)
        c.start()
        wait_for_todays_level(c)
        change(c, answers)
        came = [e.request_id for e in r.listen().wait("events", len(answers))]
        assert came == [a.headers["x-amz-request-id"] for a in answers], came
        outlast_a_refusal(c, r)


if __name__ == "__main__":
    main()
