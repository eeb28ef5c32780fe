"""lifecycle_bed.py: writes lifecycle rules."""
from wire import expect

RULE = "<Rule><ID>{id}</ID><Filter>{filter}</Filter><Status>{status}</Status><Expiration>{when}</Expiration></Rule>"


def rule(name, filter="", when="<Days>1</Days>", status="Enabled"):
    return RULE.format(id=name, filter=filter, when=when, status=status)


def set_rules(c, bucket, *rules):
    body = "<LifecycleConfiguration>" + "".join(rules) + "</LifecycleConfiguration>"
    expect(c.request("PUT", f"/{bucket}?lifecycle", body), 200)
