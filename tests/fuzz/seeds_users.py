"""seeds_users.py: the seeds of the targets `policy`, `users` and `minio_export`."""
import io
import json
import zipfile


def policy_seeds():
    """A policy, then an action, a resource and a value that are asked of it."""
    def one(statement, ask=b"s3:GetObject\xffarn:aws:s3:::b/k\xff10.1.2.3"):
        return b'{"Version":"2012-10-17","Statement":[' + statement + b"]}\xff" + ask
    base = b'{"Sid":"s","Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::b/*"'
    conditions = {"ip": b'{"IpAddress":{"aws:SourceIp":["10.0.0.0/8","::1/64"]}}',
                  "like": b'{"StringLike":{"s3:prefix":"a*${aws:username}?"}}', "null": b'{"Null":{"s3:prefix":true}}',
                  "number": b'{"NumericLessThan":{"s3:max-keys":10}}',
                  "date": b'{"DateGreaterThan":{"aws:CurrentTime":"2025-11-30T00:00:00Z"}}',
                  "bool": b'{"Bool":{"aws:SecureTransport":false}}',
                  "all": b'{"ForAllValues:StringEqualsIgnoreCase":{"s3:RequestObjectTagKeys":["x"]}}',
                  "any": b'{"ForAnyValue:StringNotEquals":{"s3:x-amz-acl":"x"}}',
                  "exists": b'{"StringEqualsIfExists":{"s3:ExistingObjectTag/k":"v"}}',
                  "not-ip": b'{"NotIpAddress":{"aws:SourceIp":"0.0.0.0/0"}}', "arn": b'{"ArnLike":{"aws:userid":"*"}}',
                  "unknown": b'{"StringEquals":{"aws:Odd":"x"}}', "operator": b'{"Odd":{"s3:prefix":"x"}}',
                  "bad-ip": b'{"IpAddress":{"aws:SourceIp":"1.2.3.4/33"}}'}
    out = {"c-" + name: one(base + b',"Condition":' + text + b"}") for name, text in conditions.items()}
    return out | {
        "plain": one(base + b"}"),
        "not": one(
            b'{"Effect":"Deny","NotPrincipal":{"AWS":["arn:aws:iam::1:user/p/a","x"]},"NotAction":["s3:Put*"],"NotResource":"arn:aws:s3:::c"}'),
        "identity": one(b'{"Effect":"Allow","Action":"*","Resource":"*"}'),
        "admin": one(b'{"Effect":"Allow","Action":["admin:*","kms:*"]},{"Effect":"Deny","Action":"admin:Heel"}',
                     b"admin:Heal\xff\xff"),
        "any-service": one(b'{"Effect":"Deny","NotAction":"sts:*","NotResource":"arn:minio:kms:::k"}',
                           b"admin:Heal\xff"),
        "claims": one(b'{"Effect":"Allow","Action":"s3:Get*","Resource":"arn:aws:s3:::b/${jwt:sub}*",'
                      b'"Condition":{"ForAnyValue:StringLike":{"aws:groups":"a*","jwt:aud":"b"}}}'),
        "kinds": one(base.replace(b'"*"', b'{"AWS":"*","CanonicalUser":"c","Service":"s","Federated":"f"}') + b"}"),
        "root": one(base.replace(b'"*"', b'{"AWS":"arn:aws:iam::me:root"}') + b"}", b"\xff\xffme"),
        "stars": one(base.replace(b"b/*", b"*a" * 200) + b"}", b"s3:X\xffarn:aws:s3:::" + b"a" * 400 + b"\xff"),
        "empty": b"", "list": b"[]", "none": b'{"Statement":[]}', "deep": b"[" * 3000}


def users_seeds():
    common = {"enabled": True, "created": 1, "canonical_id": "a" * 64}
    user = common | {"name": "anna@example.org", "display_name": "A", "email": "e", "times_disabled": 2}
    key = common | {"access_key": "KEY", "secret_key": "s", "user": "anna", "policy": "b=readonly"}
    return {name: json.dumps(doc).encode() for name, doc in {
        "user": user, "key": key, "ends": key | {"name": "laptop", "expires": 5}, "bad-end": key | {"expires": "soon"},
        "member": user | {"policies": {"readonly": 0, "p": 7}, "groups": {"a:b": 9}, "create_buckets": False},
        "too-many": user | {"groups": {f"g{n}": n for n in range(33)}}, "bad-links": user | {"policies": ["p"]},
        "group": common | {"id": 5, "policies": {"p": 7}}, "policy": {"id": 7, "created": 1, "document": "{}"}}.items()}


def minio_export_seeds():
    def policy(*statements):
        return {"Version": "2012-10-17", "Statement": list(statements)}
    allow = {"Effect": "Allow", "Action": ["s3:PutObject", "s3:List*"], "Resource": ["arn:aws:s3:::one/*"]}
    deny = {"Effect": "Deny", "NotAction": "s3:GetObject", "Resource": "arn:aws:s3:::one/${aws:userid}/*",
            "Condition": {"StringEquals": {"ldap:user": ["a"]}}}
    secret = {"secretKey": "a secret", "status": "enabled"}
    account = secret | {"parent": "anna", "sessionPolicy": policy(deny), "name": "n", "description": "a\nb",
                        "expiration": "2030-01-01T00:00:00Z"}
    files = [{"p": policy(allow, deny), "readonly": policy(allow)}, {"anna": secret, "bert": secret, "root": secret},
             {"g": {"members": ["anna"], "status": "disabled"}},
             {"key": account, "own": secret | {"parent": "admin"}, "other": secret | {"parent": "gone"}},
             {"anna": {"policy": "p, readonly,gone"}}, {"g": {"policy": "p"}, "cn=x": {"policy": "p"}}, {"uid=y": {}}]
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as z:
        z.writestr(zipfile.ZipInfo("b"), "stored")
        z.writestr(zipfile.ZipInfo("a"), "deflated " * 9, zipfile.ZIP_DEFLATED)
    rules = {
        "lifecycle": "<ID>r</ID><Status>Enabled</Status><Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>"
                     "<Expiration><Days>3</Days></Expiration><Transition><Days>1</Days></Transition>",
        "encryption": "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm>"
                      "<KMSMasterKeyID>arn:aws:kms:known</KMSMasterKeyID></ApplyServerSideEncryptionByDefault>",
        "ownership": "<ObjectOwnership>ObjectWriter</ObjectOwnership>"}
    documents = {name: f"<Rule>{rule}</Rule>" for name, rule in rules.items()} | {
        "lock": "<Status>Enabled</Status><ObjectLockEnabled>Enabled</ObjectLockEnabled>"
                "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>",
        "events": "<Q><Queue>arn:minio:sqs::known:webhook</Queue><Event>s3:ObjectCreated:*</Event><Event>x</Event>"
                  "<Filter><S3Key><R><Name>prefix</Name><Value>a</Value></R></S3Key></Filter></Q>",
        "acl": "<Owner><ID>o</ID></Owner><AccessControlList><Grant><Grantee><ID>o</ID></Grantee>"
               "<Permission>READ</Permission></Grant><Grant><Grantee><URI>a/AllUsers</URI></Grantee>"
               "<Permission>READ</Permission></Grant></AccessControlList>"}
    public = policy(allow | {"Principal": "*"}, deny | {"Principal": {"AWS": "*"}}, allow) | {"quota": 5}
    return {name: f"<D>{inside}</D>".encode() for name, inside in documents.items()} | {
        "users": b"\xff".join(json.dumps(file).encode() for file in files), "zip": archive.getvalue(),
        "public": json.dumps(public).encode()}
