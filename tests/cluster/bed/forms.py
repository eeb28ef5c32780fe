"""forms.py: uploads by POST of a form, and their policies."""
import base64
import datetime
import hashlib
import hmac
import json

BUCKET = "forms"


def until(seconds=600):
    return (datetime.datetime.now(datetime.timezone.utc)
            + datetime.timedelta(seconds=seconds)).strftime("%Y-%m-%dT%H:%M:%S.000Z")


def multipart(fields, file=b"bar", name="foo.txt", boundary="XyZ", end=True):
    out = b""
    for k, v in fields:
        value = v if isinstance(v, bytes) else v.encode()
        out += f'--{boundary}\r\nContent-Disposition: form-data; name="{k}"\r\n\r\n'.encode() + value + b"\r\n"
    if file is not None:
        out += f'--{boundary}\r\nContent-Disposition: form-data; name="file"; filename="{name}"\r\n'.encode()
        out += b"Content-Type: text/x\r\n\r\n" + file + b"\r\n"
    return out + (f"--{boundary}--\r\n".encode() if end else b"")


def post(c, body, bucket=BUCKET, boundary="XyZ", **kw):
    kw.setdefault("auth", False)
    headers = {"Content-Type": f"multipart/form-data; boundary={boundary}", **kw.pop("headers", {})}
    return c.request("POST", f"/{bucket}", body, headers=headers, **kw)


def policy_of(conditions, expiration=None):
    document = {"expiration": until() if expiration is None else expiration, "conditions": conditions}
    return base64.b64encode(json.dumps(document).encode()).decode()


def sign_v2(c, policy, secret=None):
    made = hmac.new((secret or c.secret_key).encode(), policy.encode(), hashlib.sha1).digest()
    return [("AWSAccessKeyId", c.access_key), ("policy", policy), ("signature", base64.b64encode(made).decode())]


def sign_v4(c, policy, fields):
    key = ("AWS4" + c.secret_key).encode()
    for part in (dict(fields)["x-amz-credential"].split("/")[1], "us-east-1", "s3", "aws4_request"):
        key = hmac.new(key, part.encode(), hashlib.sha256).digest()
    return (fields
            + [("policy", policy), ("x-amz-signature", hmac.new(key, policy.encode(), hashlib.sha256).hexdigest())])
