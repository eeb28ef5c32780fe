"""test_site_connect.py: `kofn site connect` leaves a configuration that the host can use."""
import json
import os

import pytest

from cluster import Cluster
from program import kofn
from tls_bed import Pair
from wire import CLUSTERS

SITE = json.dumps({"url": "https://127.0.0.1:1", "access_key": "backup-main", "secret_key": "a-long-secret",
                   "catalog_bucket": "main-catalogs"})
NOBODY = 65534


@pytest.fixture
def host(work):
    """It never runs."""
    return Cluster(work / "main", **CLUSTERS["1 host"]).hosts[0]


def connect(host, *words, **options):
    return kofn("site", "connect", "backup", "-", "--config", host.config, *words, text=SITE, **options)


def test_a_forgotten_ca_file_is_added(host, work):
    ca = Pair(work, "backup").cert
    connect(host)
    for _ in range(2):
        connect(host, "--ca-file", ca)
        assert host.config.read_text().count(f'    ca_file: "{ca}"\n') == 1
    assert "another url, key or ca_file" in connect(host, "--ca-file", work / "other.pem", ends=2)
    host.config.write_text(host.config.read_text().replace('name: "backup"', "name: backup").replace("ca_file", "#"))
    assert "by hand" in connect(host, "--ca-file", ca, ends=2)


@pytest.mark.skipif(os.geteuid() != 0, reason="it needs root")
@pytest.mark.parametrize("group, mode, owner", [(0, 0o600, NOBODY), (NOBODY, 0o640, 0)])
def test_the_service_can_read_a_copied_key(host, group, mode, owner):
    os.chown(host.drives[0], NOBODY, NOBODY)
    key = host.config.with_name("catalog.key")
    key.write_text("the catalog's key, as scp leaves it")
    key.chmod(mode)
    os.chown(key, 0, group)
    connect(host, "--key-file", key)
    assert (key.stat().st_uid, key.stat().st_mode & 0o777) == (owner, mode)
