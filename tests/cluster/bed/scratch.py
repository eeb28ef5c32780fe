"""scratch.py: temporary directories that outlive a failure, because they hold what explains it."""
import contextlib
import pathlib
import shutil
import sys
import tempfile
from collections.abc import Iterator

existing: list[pathlib.Path] = []
_kept: set[pathlib.Path] = set()


def keep() -> None:
    """Keeps the directories that exist now."""
    _kept.update(existing)


@contextlib.contextmanager
def scratch(parent: str | None = None) -> Iterator[pathlib.Path]:
    """Yields an empty directory. It is removed unless the block raises an error or calls keep()."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="kofn-test-", dir=parent)).resolve()
    existing.append(directory)
    try:
        yield directory
    except Exception:
        _kept.add(directory)
        print(f"{directory} is kept", file=sys.stderr)
        raise
    finally:
        if directory not in _kept:
            existing.remove(directory)
            shutil.rmtree(directory, ignore_errors=True)
