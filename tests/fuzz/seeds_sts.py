"""seeds_sts.py: the seeds of the targets openid and sts."""
import base64
import json
import urllib.parse

CLAIMS = {"iss": "https://sso.test/", "sub": "ann", "aud": ["kofn"], "exp": 9, "nbf": 0.5, "policy": "a, b",
          "email": "ann@sso.test", "realm.io": {"roles": ["admins", 7, True, "x y"]}}
POINT = {"kty": "EC", "crv": "P-256", "kid": "ec", "x": "axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY",
         "y": "T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}
RSA = {"kty": "RSA", "kid": "rsa", "use": "sig", "e": "AQAB", "n": base64.urlsafe_b64encode(b"\xd7" * 256).decode()}


def openid_seeds():
    def seed(header, signature=b"s", document=None, **claims):
        document = document or {"keys": [POINT, RSA, {"kty": "oct", "k": "AAAA"}]}
        return b"\xff".join([json.dumps(header).encode(), json.dumps(CLAIMS | claims).encode(), signature,
                             json.dumps(document).encode()])

    discovery = {"issuer": CLAIMS["iss"], "jwks_uri": "https://sso.test/keys", "token_endpoint": "http://sso.test/token",
                 "token_endpoint_auth_methods_supported": ["client_secret_post"]}
    return {"ec": seed({"alg": "ES256", "kid": "ec"}, b"\1" * 64), "zeros": seed({"alg": "ES256"}, bytes(64)),
            "rsa": seed({"alg": "RS256", "kid": "rsa"}, b"\1" * 256), "pss": seed({"alg": "PS512"}, b"\1" * 256),
            "none": seed({"alg": "none"}, b""), "crit": seed({"alg": "RS256", "crit": ["b64"]}),
            "off-the-curve": seed({"alg": "ES256"}, b"\1" * 64, {"keys": [POINT | {"y": POINT["x"]}]}),
            "many": seed({"alg": "RS256"}, policy=[f"p{i}" for i in range(33)]),
            "discovery": seed({"alg": "RS256"}, document=discovery)}


def sts_seeds():
    policy = json.dumps({"Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": 'arn:aws:s3:::b/" \\'}]})
    forms = {"role": {"Policy": policy, "DurationSeconds": 900, "RoleSessionName": "a@b", "RoleArn": "arn:role/x"},
             "web": {"WebIdentityToken": "a.b.c\n"}, "twice": {"Action": "x"}, "arns": {"PolicyArns.member.1.arn": "x"}}
    return {name: f"Action=AssumeRole\n{urllib.parse.urlencode(form)}".encode() for name, form in forms.items()}
