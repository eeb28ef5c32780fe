"""test_events.py: events keep their order through an upgrade, from the release's queue to the feed.

Until the last host is upgraded nothing enters the feed, so a host can go back.
"""
import release
from upgrading import install, level, start, wait_for_todays_level
from webhooks import Receiver, add_webhooks, configured, notifying
from wire import eventually, expect


def change(c, answers):
    """Each host writes the key, tags it and deletes that version."""
    tags = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"
    for host in c.hosts:
        put = expect(c.put("events", "key", b"x", host=host), 200)
        target = f"/events/key?versionId={put.headers['x-amz-version-id']}"
        answers += [put, expect(c.request("PUT", f"{target}&tagging", tags, host=host), 200),
                    expect(c.request("DELETE", target, host=host), 204)]


def main():
    release.build()
    r = Receiver()
    hook = f'name: hook, url: "{r.url}", pause_max: 1s'
    answers: list = []
    with configured("3 hosts", hook, binary=release.BINARY) as c:
        c.start()
        eventually("the release's level", lambda: all(level(h) == release.LEVEL for h in c.hosts))
        notifying(c, "events", versioned=True)
        n1, n2, n3 = c.hosts
        # The release would refuse a drive that has an entry of the feed.
        for host, binary in ((n1, release.TODAY), (n2, release.TODAY), (n1, release.BINARY), (n1, release.TODAY),
                             (n3, release.TODAY)):
            change(c, answers)
            install(c, host, binary)
            add_webhooks(host, hook)
            start(c, host)
        wait_for_todays_level(c)
        change(c, answers)
        came = [e.request_id for e in r.listen().wait("events", len(answers))]
        assert came == [a.headers["x-amz-request-id"] for a in answers], came


if __name__ == "__main__":
    main()
