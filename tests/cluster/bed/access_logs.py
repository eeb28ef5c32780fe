"""access_logs.py: turns the access log on and parses its lines."""
import json
import re
import signal

FIELDS = ["bucket_owner", "bucket", "time", "remote_ip", "requester", "request_id", "operation", "key", "request_uri",
          "http_status", "error_code", "bytes_sent", "object_size", "total_time", "turn_around_time", "referer",
          "user_agent", "version_id", "host_id", "signature_version", "cipher_suite", "authentication_type",
          "host_header", "tls_version", "access_point_arn", "acl_required"]
HOST_FIELDS = ["reason", "access_key", "parent_key"]  # A bucket's log lacks them.


def configure(c, server):
    c.hosts[0].kill(signal.SIGTERM)
    c.server = server
    c.write_config(c.hosts[0])


def parse(line):
    """Either format as the text has it."""
    if line.startswith("{"):
        assert list(json.loads(line)) == FIELDS + HOST_FIELDS, line
        return {name: "-" if value is None else str(value) for name, value in json.loads(line).items()}
    words = [w.strip('"') for w in re.findall(r'"[^"]*"|\[[^]]*]|\S+', line)]
    return dict(zip(FIELDS + HOST_FIELDS * (len(words) > len(FIELDS)), words, strict=True))
