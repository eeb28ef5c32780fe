"""test_many_parts.py: ranges of objects whose manifests are long enough to be cached."""
import random

import pytest

from cluster import SWITCHES
from uploads import Upload, code_of
from wire import expect, running

pytestmark = pytest.mark.slow

PARTS = 70


@pytest.mark.parametrize("headers", [{}, {"x-amz-server-side-encryption": "AES256"}], ids=["plain", "encrypted"])
def test_ranges_and_parts_follow_an_overwrite_and_a_delete(monkeypatch, headers):
    monkeypatch.setenv("KOFN_TEST_SMALL_PARTS", "1")
    rng = random.Random(1)
    with running(binary=SWITCHES, server="workers: 1", cipher_keys=["k"]) as c:
        c.make_bucket("many")
        path = c.path("many", "k")
        parts = [rng.randbytes(rng.randint(1, 300)) for _ in range(PARTS)]
        for _ in range(2):
            rng.shuffle(parts)  # The size and the manifest's length stay the same.
            up = Upload(c, "many", "k", headers, host=1)
            for number, part in enumerate(parts, 1):
                up.parts[number] = expect(up.ask("PUT", f"partNumber={number}", part), 200).headers["ETag"]
            assert code_of(up.complete()) is None
            whole, start = b"".join(parts), 0
            for number, part in enumerate(parts, 1):
                first = max(0, start - number % 2)
                answer = c.request("GET", path, headers={"Range": f"bytes={first}-{first + 399}"})
                assert expect(answer, 206).body == whole[first:first + 400]
                assert expect(c.request("GET", f"{path}?partNumber={number}"), 206).body == part
                start += len(part)
        expect(c.request("DELETE", path, host=1), 204)
        expect(c.request("GET", path, headers={"Range": "bytes=0-0"}), 404)
