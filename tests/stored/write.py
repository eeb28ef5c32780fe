"""write.py: lets a release write the archives in data/ that it has not written yet.

To add a release, put its commit into tests/released/history.py, and make write_drives.py and write_backups.py store
what is new in it. Then build today's tree, for its slow clock, run this program, and commit the new files:

    KOFN_RELEASED_COMMIT=COMMIT KOFN_RELEASED_DIR=build/released KOFN_BIN=build/kofn \\
        PYTHONPATH=tests/released:tests/cluster/bed ./run env python3 tests/stored/write.py

Never write a committed archive again, and never edit its answers: it stands for what users have on their drives.
Nothing in an archive may expire, and all data that is not encrypted must compress well.
"""
import release
import write_backups
import write_drives

if __name__ == "__main__":
    release.build()
    write_drives.main()
    write_backups.main()
