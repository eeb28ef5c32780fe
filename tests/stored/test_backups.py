"""test_backups.py: today's program restores the releases' backups whole, from a second site that it runs too."""
import pytest

import archives
from program import kofn
from wire import running

pytestmark = [pytest.mark.slow, pytest.mark.seconds(50)]


@pytest.mark.parametrize("name", archives.names("backup"))
def test_backup_restores_whole(name):
    with archives.unpacked(name) as (far, expected):
        far.start()
        key_file = far.dir / "catalog.key"
        key_file.touch(mode=0o600)
        key_file.write_text(expected["catalog_key"])
        for restore in expected["restores"]:
            choice = ["--catalog", restore["catalog"]] if restore["catalog"] else []
            with running("1 host", cipher_keys=far.cipher_keys, server=archives.PATIENT) as c:
                kofn(c, "site", "restore", "--from", far.hosts[0].s3, "--key-file", key_file, *choice,
                     env=expected["environment"])
                archives.check(c, c.hosts[0], restore["answers"])
