"""temporary_steps.py: the step of temporary.py that boto3 takes."""
import http.client
import os
import urllib.parse

import boto3
from botocore.client import Config
from botocore.exceptions import ClientError

ENDPOINT = os.environ["ENDPOINT"]
ROLE = {"RoleArn": "arn:aws:iam::123456789012:role/any", "RoleSessionName": "boto", "Policy": os.environ["POLICY"]}


def refused(code, call, **kw):
    try:
        call(**kw)
    except ClientError as e:
        assert e.response["Error"]["Code"] == code, e.response
    else:
        raise AssertionError(f"not refused with {code}")


def status_of(method, url, body=None, content_type=""):
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc)
    connection.request(method, f"{parts.path}?{parts.query}", body, {"Content-Type": content_type} if body else {})
    return connection.getresponse().status


sts = boto3.client("sts", endpoint_url=ENDPOINT)
assert sts.get_caller_identity()["Arn"].endswith(":user/root")
refused("InvalidIdentityToken", sts.assume_role_with_web_identity, WebIdentityToken="no token", **ROLE)
for answer in (sts.assume_role(DurationSeconds=900, ExternalId="ignored", **ROLE),
               sts.assume_role_with_web_identity(WebIdentityToken=os.environ["WEB_TOKEN"], **ROLE)):
    session = boto3.Session(*(answer["Credentials"][n] for n in ("AccessKeyId", "SecretAccessKey", "SessionToken")))
    assert session.client("sts", endpoint_url=ENDPOINT).get_caller_identity()["Arn"] == answer["AssumedRoleUser"]["Arn"]
    for version in (None, "s3v4"):  # By default it presigns with version 2.
        s3 = session.client("s3", endpoint_url=ENDPOINT, config=Config(signature_version=version))
        s3.put_object(Bucket="box", Key="in/boto", Body=b"data")
        refused("AccessDenied", s3.put_object, Bucket="box", Key="out", Body=b"data")
        assert status_of("GET", s3.generate_presigned_url("get_object", {"Bucket": "box", "Key": "in/boto"})) == 200
        form = s3.generate_presigned_post("box", "in/form")
        body = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                       for name, value in {**form["fields"], "file": "data"}.items()) + "--b--\r\n"
        assert status_of("POST", form["url"], body, "multipart/form-data; boundary=b") == 204
