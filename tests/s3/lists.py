"""lists.py: the three committed lists of ceph/s3-tests' names, and what a run is compared with.

  pass.txt             must pass
  not_implemented.txt  fails for want of an operation or of a detail of one; a line `# reason` stands before the names
                       it is for
  not_applicable.txt   fails for what is another server's own, or is skipped by the suite itself; reasons likewise

A name is `file::test[parameters]`, as pytest says it. Every collected test stands in exactly one of them.
"""
import pathlib
import re

HERE = pathlib.Path(__file__).resolve().parent / "lists"
KINDS = ("pass", "not_implemented", "not_applicable")
HEADS = {
    "pass": "Tests of ceph/s3-tests that pass and must go on passing. Written by `suite.py --write`.",
    "not_implemented": "Tests of ceph/s3-tests that fail for want of something. Written by `suite.py --write`; reasons "
    "may be changed by hand.",
    "not_applicable": "Tests of ceph/s3-tests that are not about S3 as clients use it. Written by `suite.py --write`.",
}
UNEXPLAINED = "not explained yet"

# What is another server's own, by marker of the suite; the first that matches counts.
FOREIGN_MARKERS = (
    ("bucket_logging", "bucket logging in Ceph's form"),
    ("cloud_transition", "transition to another provider's cloud"),
    ("cloud_restore", "restore from another provider's cloud"),
    ("fails_on_aws", "fails on AWS by the suite's own word: Ceph's extensions and habits"),
)
# What no server can pass here, or only Ceph's, by name.
FOREIGN = (
    (r"buckets_paginated", "the test expects an account without buckets, but other tests run beside it"),
    (r"_bad_(authorization|date_none|contentlength)_?",
     "botocore puts the header back that the test takes away or changes"),
    (r"tenant", "Ceph's tenants in the names of buckets"),
    (r"end_with_IfExists|request_obj_tag",
     "the test expects that an Allow denies its owner, or sets a header on the wrong client"),
    (r"unreadable|unicode_metadata",
     "botocore decodes or encodes on its own: Prefix with encoding-type=url, UTF-8 in headers"),
    (r"copy_part_enc\[.*-sse-c-|sse_kms_no_key", "Ceph's gateway demands a key where S3 lets clients leave it out"),
    (r"recreate_overwrite_acl",
     "CreateBucket without an ACL is no wish for `private`: clients make their bucket again before each upload"),
    (r"_bucket_owner_enforced$",
     "S3 accepts the ACL `private` for an object where ACLs are disabled, and many clients send it"),
)
# Pass at times.
UNSTEADY = {
    "test_s3.py::test_lifecycle_expiration_date": "what a rule's date has passed may be gone before the test looks for "
    "the first time",
}
# What kofn lacks, by name; the first that matches counts.
LACKING = (
    (r"lifecycle.*(transition|cloud)|transition|storage_class", "storage classes beyond STANDARD"),
    (r"torrent|append|restore|account_usage|head_extended", "an operation that S3 no longer has or that kofn has not"),
)


def load(kind):
    """name -> reason ("" in the pass list)."""
    found, reason = {}, ""
    path = HERE / f"{kind}.txt"
    if not path.exists():
        return found
    for line in path.read_text().splitlines()[1:]:
        if line.startswith("#"):
            reason = line[1:].strip()
        elif line.strip():
            found[line.strip()] = reason
    return found


def load_all():
    return {kind: load(kind) for kind in KINDS}


def save(kind, names):
    by_reason = {}
    for name, reason in names.items():
        by_reason.setdefault(reason, []).append(name)
    lines = ["# " + HEADS[kind]]
    for reason in sorted(by_reason):
        if reason:
            lines.append(f"# {reason}")
        lines += sorted(by_reason[reason])
    HERE.mkdir(exist_ok=True)
    (HERE / f"{kind}.txt").write_text("\n".join(lines) + "\n")


def sort_out(name, markers, outcome, known):
    """Where a test belongs: (kind, reason). A reason that a person wrote is kept."""
    if name in UNSTEADY:
        return "not_implemented", UNSTEADY[name]
    if outcome == "passed":
        return "pass", ""
    for kind in ("not_applicable", "not_implemented"):
        reason = known[kind].get(name)
        if reason and reason != UNEXPLAINED:
            return kind, reason
    if outcome == "skipped":
        return "not_applicable", "skipped by the suite itself"
    for marker, reason in FOREIGN_MARKERS:
        if marker in markers:
            return "not_applicable", reason
    test = name.partition("::")[2]
    for pattern, reason in FOREIGN:
        if re.search(pattern, test):
            return "not_applicable", reason
    for pattern, reason in LACKING:
        if re.search(pattern, test):
            return "not_implemented", reason
    return "not_implemented", UNEXPLAINED


def portable(markers):
    return not {"fails_on_aws", "bucket_logging", "cloud_transition", "cloud_restore"} & set(markers)


def core(markers):
    return portable(markers) and not {"fails_on_rgw", "encryption", "lifecycle"} & set(markers)
