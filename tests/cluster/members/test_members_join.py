"""A new host waits, joins, and takes the place of one that leaves; a third is away when that is applied."""
import signal

from cluster import Host
from growing import all_see, apply, restart, start_waiting
from program import kofn
from replacing import fill, reads
from wire import eventually, running


def test_a_host_joins_and_one_leaves():
    with running(hosts=3, pool="2+1") as c:
        fill(c)
        n1, n2, n3 = c.hosts
        new = Host(c, 3)
        new.id = "a4"  # It sorts first, so it would coordinate a first start.
        new.drives[0].mkdir(parents=True)
        c.hosts.append(new)
        c.write_config(new)
        staying = [n1, n2, new]
        assert "a4/d1 cannot be added" in apply(c, hosts=staying, status=2)
        start_waiting(new)
        eventually("it says what it waits for", lambda: "waits for `kofn cluster apply" in new.log_text())
        assert not list(new.drives[0].iterdir())
        c.write_config(n1)
        assert 'the file has "host a4' in restart(n1)
        all_see([n1, n2, n3])

        n2.kill(signal.SIGTERM)
        apply(c, hosts=staying)
        restart(n2)
        kofn(n1, "cluster", "status", "--wait")
        all_see(staying)
        eventually("n3 may go", lambda: "it may be stopped" in n3.log_text())
        assert "it may be stopped" in restart(n3) and "may be stopped" in kofn(n3, "status")
        reads(c, n3)
        assert n3.kill(signal.SIGTERM) == 0
        c.wait_whole()
        assert b'"n3' not in n1.request_admin("GET", "/metrics")[1]
        assert "host n3" not in restart(n1).replace('"host n3', "")
        all_see(staying)
        n2.kill()
        reads(c, new)
