"""test_plan.py: `kofn cluster plan` says what would happen, refuses with the reason, and changes nothing."""
import http.server
import json
import subprocess
import threading

import pytest

from heal_bed import stored
from plan_bed import apply, file_of, moves, plan, sized, without
from program import kofn

FIFTH = '  - {id: n5, address: "127.0.0.1:1", drives: ["/it\'s/d1", /d2]}\npools:'


@pytest.fixture(scope="module")
def c():
    with stored(hosts=4, drives_per_host=2, pool="4+2") as (c, store):
        store.fill("k", 8, (1 << 20,))
        c.wait_whole()  # Drives count an object once it is decided.
        yield c


def test_growth(c):
    """a fifth host gets a fifth of the slots, and only those move"""
    text = file_of(c).replace("pools:", FIFTH)
    said = json.loads(c.hosts[0].request_admin("POST", "/admin/v1/cluster/plan", text)[1])
    assert said["changes"] == ["drive n5/d2 is added", "drive n5/it's/d1 is added"], said["changes"]
    assert {d["slots_after"] for d in said["drives"]} == {614, 615}, said["drives"]
    system, pool = said["pools"]
    assert pool["moves"] == sum(d["slots_after"] for d in said["drives"][8:]), pool
    assert 0.95 < pool["bytes"] / (12 << 20) * 5 < 1.1, pool
    for when, reads, writes in (("before", (1, 1), 1), ("during", (0, 0), 0), ("after", (1, 1), 1)):
        then = pool[when]  # The two drives of a host share a disk.
        assert (then["reads"]["drives"], then["reads"]["hosts"], then["writes"]["drives"]) == (*reads, writes), pool
    assert [system[when]["reads"]["hosts"] for when in ("before", "after")] == [1, 2], system
    words = kofn(c, "cluster", "plan", "-", text=text, ends=2)
    assert "would refuse this: -: drive n5/" in words and "start new hosts" in words, words
    assert "counts as an average one" in words and "during  0 drives, 0 hosts" in words
    assert words.count("CAUTION") == 1 and "CAUTION: pool default has no redundancy" in words, words
    assert "CAUTION" not in kofn(c, "cluster", "plan", "--own")


def test_unchanged(c):
    """a first start is even, so its file moves nothing: from a path, as the own configuration or from the status"""
    for said in (json.loads(kofn(c, "cluster", "plan", c.hosts[2].config, "--json")),
                 json.loads(kofn(c, "cluster", "plan", "--own", "--json")), plan(c, moves(c)["topology"])):
        assert not said["changes"] and {d["slots_after"] for d in said["drives"]} == {768}, said
        assert said["moves"] == 0, said


def test_environment(c):
    """the environment overrides the file, which needs neither its secrets nor this host"""
    text = without(file_of(c), "n1").replace("/secret", "/no-such-file")
    said = plan(c, text, env={"KOFN_HOSTS_0_ZONE": "east", "KOFN_SERVER_HOST": "n1"})
    assert said["changes"] == ["the zone of n2 changes from n2 to east", "drive n1/d1 is removed",
                               "drive n1/d2 is removed"], said
    assert c.hosts[0].request_admin("POST", "/admin/v1/cluster/plan", text)[0] == 200


def test_secrets(c):
    """no secret leaves the command"""
    sent = []

    class Port(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            sent.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.send_error(500)

    text = file_of(c).replace("secret_file: ", "secret: hush").replace("secret_key_file: ", "secret_key: hush")
    with http.server.HTTPServer(("127.0.0.1", 0), Port) as port:
        threading.Thread(target=port.handle_request, daemon=True).start()
        subprocess.run([c.binary, "cluster", "plan", "-", f"127.0.0.1:{port.server_port}"], input=text, text=True)
    assert "n4" in sent[0] and "hush" not in sent[0] and c.access_key not in sent[0], sent


def test_refusals(c):
    """what cannot work is refused with its line and reason"""
    text = file_of(c)
    small = sized(without(text, "n4"), "n3/d1", "1MiB")
    for wrong, words in ((without(text, "n3", "n4"), "-:6: pools[default]: k + m = 6 needs as many drives"),
                         (text.replace("k: 4", "k: 3"), "-:8: pools[default]: a pool's code cannot change"),
                         (text.replace("name: test", "name: other"), "cluster.name"),
                         (sized(text, "n2/d1", "big"), "-:4: hosts[1].drives[0].size"),
                         (small, "the data would not fit: n3/d1 would hold about"), ("", "-:"), ("{", "-:")):
        for said in (kofn(c, "cluster", "plan", "-", text=wrong, ends=2), apply(c, wrong, ends=2)):
            assert words in said, said
    assert "No such file" in kofn(c, "cluster", "plan", c.dir / "none", ends=2)
    assert "does not take --wait" in kofn(c, "cluster", "plan", "-", "--wait", ends=2)
    assert "answers, so it is not destroyed" in kofn(c, "drive", "destroyed", "n2/d1", "--yes", ends=2)
    for body in (None, b"\xff\0", b"#" * (128 * 1024 + 1)):
        assert c.hosts[0].request_admin("POST", "/admin/v1/cluster/apply", body)[0] == 400
    assert moves(c)["layout"] == 0
