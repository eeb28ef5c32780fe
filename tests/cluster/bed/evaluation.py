"""evaluation.py: a table of principals, policies and requests, with the verdict that AWS documents for each.

`source` names the page of the IAM or S3 user guide, or of MinIO's manual, from which a row's verdicts follow. A request
is "+" or "-" for allowed or denied, an action, and a resource. A "!" behind the sign says that MinIO decides otherwise.
Root owns the buckets, and each of OBJECTS exists."""
import dataclasses
import http.client
import types
import urllib.parse

from policies import allow, deny
from sign import Signed

BUCKETS = ["docs", "logs", "logs-old", "shared"]
OBJECTS = ["docs/a.txt", "docs/ab.txt", "docs/secret/a.txt", "docs/home/variable/a.txt", "docs/home/other/a.txt",
           "logs/a.txt", "logs-old/a.txt", "shared/a.txt", "shared/closed.txt"]
LOGIC = "Policy evaluation logic"


def arn(*resources):
    return [f"arn:aws:s3:::{resource}" for resource in resources]


def on(make, action, *resources, **more):
    return make(action, Resource=arn(*resources), **more)


def without(statement, field):
    return {name: value for name, value in statement.items() if name != field}


@dataclasses.dataclass
class Row:
    """The user has the row's name. A policy is a list of statements, or the name of a built-in one."""
    name: str
    source: str
    requests: str
    policies: list = dataclasses.field(default_factory=list)
    groups: list = dataclasses.field(default_factory=list)  # the one policy of each
    disabled_groups: list = dataclasses.field(default_factory=list)
    limit: list | None = None  # of its key
    in_minio: bool = True  # It lacks NotResource, aws:groups for its own users, and a bucket's policy for any user.

    def asks(self):
        for request in self.requests.split(","):
            sign, action, resource = [*request.split(), ""][:3]
            yield f"s3:{action}", resource, sign[0] == "+", "!" in sign


ALL = on(allow, "s3:*", "*")
SHARED_POLICY = [on(allow, "s3:GetObject", "shared/*", Principal={"AWS": ["by-bucket", "deny-beats-bucket", "narrow"]}),
                 on(deny, "s3:GetObject", "shared/closed.txt", Principal={"AWS": "bucket-denies"})]

ROWS = [
    Row("implicit", f"{LOGIC}: by default, all requests are denied",
        "+ GetObject docs/a.txt, - PutObject docs/new, - GetObject logs/a.txt, - ListBucket docs, - CreateBucket mine",
        [[on(allow, "s3:GetObject", "docs/*")]]),
    Row("explicit", f"{LOGIC}: an explicit Deny overrides an Allow",
        "+ GetObject docs/a.txt, - GetObject docs/secret/a.txt, + PutObject docs/secret/new",
        [[ALL, on(deny, "s3:GetObject", "docs/secret/*")]]),
    Row("deny-elsewhere", f"{LOGIC}: a Deny in any applicable policy", "+ PutObject logs/new, - DeleteObject logs/new",
        ["readwrite", [on(deny, "s3:DeleteObject", "*")]]),
    Row("only-deny", f"{LOGIC}: a Deny allows nothing else", "- GetObject docs/a.txt, - GetObject logs/a.txt",
        [[on(deny, "s3:GetObject", "docs/*")]]),
    Row("union", "IAM user groups: a member has the union of the policies",
        "+ GetObject docs/a.txt, + GetObject logs/a.txt, + ListBucket shared, - GetObject shared/a.txt",
        [[on(allow, "s3:GetObject", "docs/*")]],
        [[on(allow, "s3:GetObject", "logs/*")], [on(allow, "s3:ListBucket", "shared")]]),
    Row("group-denies", f"{LOGIC}: a Deny in any applicable policy", "+ GetObject docs/a.txt, - GetObject logs/a.txt",
        ["readwrite"], [[on(deny, "s3:*", "logs", "logs/*")]]),
    # MinIO also stops the member's own policies.
    Row("disabled", "MinIO, mc admin group disable",
        "- GetObject docs/a.txt, - GetObject logs/a.txt, +! ListBucket logs",
        [[on(allow, "s3:GetObject", "logs/*"), on(allow, "s3:ListBucket", "logs")]],
        disabled_groups=[[on(allow, "s3:GetObject", "docs/*"), on(deny, "s3:GetObject", "logs/*")]]),
    Row("dormant", "users.md: disabling a group gives its members nothing",
        "- GetObject docs/a.txt, - GetObject logs/a.txt, - ListBucket docs, + ListBucket logs",
        [[on(allow, "s3:GetObject", "docs/*"), on(allow, "s3:ListBucket", "logs"),
          on(deny, "s3:GetObject", "docs/*", Condition={"StringEquals": {"aws:groups": "dormant-0"}}),
          on(allow, "s3:GetObject", "logs/*", Condition={"StringNotEquals": {"aws:groups": "dormant-0"}}),
          on(allow, "s3:ListBucket", "docs", Condition={"StringEquals": {"aws:groups": "dormant-0"}})]],
        disabled_groups=["readonly"], in_minio=False),
    Row("twice", "users.md: a policy of a disabled group still allows through another group",
        "+ GetObject docs/a.txt", groups=["readonly"], disabled_groups=["readonly"], in_minio=False),
    Row("wildcards", "IAM JSON policy elements: Action, and Resource",
        "+ GetObject docs/a.txt, - GetObject docs/ab.txt, + GetObjectTagging docs/a.txt, - PutObject docs/b.txt,"
        "+ ListBucket logs, + ListBucket logs-old, - ListBucket docs",
        [[on(allow, "s3:GetObject*", "docs/?.txt"), on(allow, "s3:ListBucket", "logs*")]]),
    Row("bucket-or-object", "How Amazon S3 works with IAM: bucket operations need the bucket's ARN",
        "+ GetObject docs/a.txt, -! ListBucket docs, + ListBucket logs, - GetObject logs/a.txt",
        [[on(allow, "s3:*", "docs/*", "logs")]]),
    Row("not-action", "IAM JSON policy elements: NotAction", "+ PutObject docs/new, - DeleteObject docs/new",
        [[without(on(allow, None, "docs/*", NotAction="s3:DeleteObject"), "Action")]]),
    Row("not-resource", "IAM JSON policy elements: NotResource", "+ GetObject docs/a.txt, - GetObject logs/a.txt",
        [[ALL, without(deny("s3:GetObject", NotResource=arn("docs/*")), "Resource")]], in_minio=False),
    Row("variable", "IAM policy elements: Variables and tags",
        "+ GetObject docs/home/variable/a.txt, - GetObject docs/home/other/a.txt,"
        "+ ListBucket docs?prefix=home/variable/, - ListBucket docs?prefix=home/other/, - ListBucket docs",
        [[on(allow, "s3:GetObject", "docs/home/${aws:username}/*"),
          on(allow, "s3:ListBucket", "docs", Condition={"StringLike": {"s3:prefix": "home/${aws:username}/*"}})]]),
    Row("address", "IAM JSON policy elements: Condition operators",
        "+ GetObject docs/a.txt, - GetObject logs/a.txt, - PutObject docs/new",
        [[on(allow, "s3:*", "docs/*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}),
          on(allow, "s3:*", "logs/*", Condition={"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}),
          on(deny, "s3:PutObject", "*", Condition={"Bool": {"aws:SecureTransport": "false"}})]]),
    Row("member", "MinIO, Policy condition keys", "+ GetObject docs/a.txt, - GetObject logs/a.txt", groups=[
        [on(allow, "s3:GetObject", "docs/*", Condition={"ForAnyValue:StringEquals": {"aws:groups": "member-0"}}),
         on(allow, "s3:GetObject", "logs/*", Condition={"ForAnyValue:StringEquals": {"aws:groups": "other"}})]],
        in_minio=False),
    Row("versions", "Policy actions for Amazon S3: a request with a version needs the action for versions",
        "+ ListBucket docs, -! ListBucketVersions docs", [[on(allow, "s3:ListBucket", "docs")]]),
    Row("creates", "Policy actions for Amazon S3", "+ CreateBucket team-a, - CreateBucket other",
        [[on(allow, "s3:CreateBucket", "team-*")]]),
    Row("limited", "Policies and permissions: a session policy and the user's policies intersect",
        "+ GetObject docs/a.txt, - PutObject docs/new, - GetObject logs/a.txt, - GetObject shared/a.txt",
        [[on(allow, "s3:*", "docs/*", "shared/*")]], limit=[on(allow, "s3:GetObject", "docs/*", "logs/*")]),
    Row("limit-denies", "Policies and permissions: a Deny in a session policy",
        "+ GetObject docs/a.txt, - GetObject logs/a.txt", ["readwrite"], limit=[ALL, on(deny, "s3:*", "logs/*")]),
    Row("by-bucket", f"{LOGIC}: identity-based and resource-based policies unite",
        "+ GetObject shared/a.txt, + PutObject shared/new, - DeleteObject shared/new", ["writeonly"], in_minio=False),
    Row("bucket-denies", f"{LOGIC}: a Deny in the resource-based policy",
        "+ GetObject shared/a.txt, - GetObject shared/closed.txt", ["readwrite"], in_minio=False),
    Row("deny-beats-bucket", f"{LOGIC}: a Deny in the identity-based policy", "- GetObject shared/a.txt",
        [[on(deny, "s3:GetObject", "shared/*")]], in_minio=False),
    Row("narrow", "Policies and permissions: a session policy also limits what names the user",
        "- GetObject shared/a.txt", limit=[on(allow, "s3:*", "docs/*")], in_minio=False),
    Row("readwrite", "MinIO, Built-in policies",
        "+ GetObject docs/a.txt, + PutObject docs/new, + ListBucket docs, + CreateBucket new, + DeleteBucket new",
        ["readwrite"]),
    Row("readonly", "MinIO, Built-in policies",
        "+ GetObject docs/a.txt, + GetBucketLocation docs, - ListBucket docs, - PutObject docs/new, - CreateBucket own",
        ["readonly"]),
    Row("writeonly", "MinIO, Built-in policies",
        "+ PutObject docs/new, - GetObject docs/a.txt, - ListBucket docs, - DeleteObject docs/new", ["writeonly"]),
    Row("diagnostics", "MinIO, Built-in policies", "- GetObject docs/a.txt, - ListBucket docs", ["diagnostics"]),
    Row("console", "MinIO, Built-in policies", "+ GetObject docs/a.txt, + PutObject logs/new", ["consoleAdmin"]),
    Row("operator", "MinIO, Admin multi-user guide: admin statements have no Resource",
        "+ GetObject docs/a.txt, - GetObject logs/a.txt",
        [[{"Effect": "Allow", "Action": ["admin:CreateUser", "admin:DeleteUser", "admin:ConfigUpdate"], "Sid": ""},
          on(allow, ["s3:GetObject", "s3:ListenBucketNotification"], "docs/*", Sid="")]]),
]

# What ListBuckets shows to the users of these rows, of BUCKETS, in kofn and in MinIO.
LISTED = {"union": ["shared"], "wildcards": ["logs", "logs-old"], "versions": ["docs"], "readonly": BUCKETS,
          "readwrite": BUCKETS}

REQUESTS = {"s3:GetObject": ("GET", None), "s3:PutObject": ("PUT", None), "s3:DeleteObject": ("DELETE", None),
            "s3:GetObjectTagging": ("GET", "tagging"), "s3:ListBucket": ("GET", None),
            "s3:ListBucketVersions": ("GET", "versions"), "s3:GetBucketLocation": ("GET", "location"),
            "s3:CreateBucket": ("PUT", None), "s3:DeleteBucket": ("DELETE", None), "s3:ListAllMyBuckets": ("GET", None)}


def send(port, pair, action, resource=""):
    """Sends a signed request for the action to a store on this machine. Returns its status, id and body."""
    method, subresource = REQUESTS[action]
    path, _, query = resource.partition("?")
    params = urllib.parse.parse_qsl(query) + [(subresource, "")] * bool(subresource)
    store = types.SimpleNamespace(hosts=[types.SimpleNamespace(address="127.0.0.1", s3_port=port)],
                                  access_key=pair[0], secret_key=pair[1])
    request = Signed(store, method, f"/{path}", params).sign()
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        connection.request(method, f"/{path}" + "?" * bool(params) + urllib.parse.urlencode(params),
                           headers=request.headers)
        answer = connection.getresponse()
        return answer.status, answer.headers["x-amz-request-id"], answer.read()
    finally:
        connection.close()


def fill(port, pair):
    for action, resources in (("s3:CreateBucket", BUCKETS), ("s3:PutObject", OBJECTS)):
        for resource in resources:
            assert send(port, pair, action, resource)[0] == 200, resource
