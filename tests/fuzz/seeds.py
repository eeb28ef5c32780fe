#!/usr/bin/env python3
"""seeds.py: the seeds of the fuzz targets, good and bad ones, and families of inputs that grow.

  seeds.py DIR            writes DIR/<target>/s-<name> for every seed
  seeds.py --grow DIR     writes DIR/<target>/<family>/<size>: the same shape at 1x, 2x, 4x, 8x (fuzz.py times them)
"""
import base64
import json
import os
import struct
import sys

import seeds_minio
import seeds_repair
import seeds_rescue
import seeds_storage as storage
import seeds_sts
from seeds_users import minio_export_seeds, policy_seeds, users_seeds

# ---- HTTP ----

def head(line, *headers):
    return ("\r\n".join((line,) + headers) + "\r\n\r\n").encode("latin-1")


H = "Host: h"
HEADS = {
    "get": head("GET / HTTP/1.1", H),
    "get10": head("GET /a/b?x=1&y HTTP/1.0"),
    "get10-keep": head("GET / HTTP/1.0", "Connection: Keep-Alive"),
    "absolute": head("GET http://h:1/a/b?c HTTP/1.1", H),
    "absolute-bare": head("GET HTTPS://h HTTP/1.1", H),
    "put-length": head("PUT /b/k%20y//?a=1&b=?2 HTTP/1.1", "Host: h:9000", "X-Amz-Meta-A: \t caf\xc3\xa9  x \t",
                       "X-Amz-Meta-A:", "Content-Length: 007", "EXPECT: 100-Continue", "Connection: x, Close"),
    "put-chunked": head("PUT /b/k HTTP/1.1", H, "Transfer-Encoding: Chunked", "Expect: 100-continue"),
    "options": head("OPTIONS * HTTP/1.1", H),
    "connect": head("CONNECT h:80 HTTP/1.1", H),
    "patch": head("PATCH / HTTP/1.1", H, "Upgrade: h2c", "Connection: Upgrade, keep-alive"),
    "head-delete": head("HEAD /x HTTP/1.1", H) + head("DELETE /x HTTP/1.1", H),
    "post": head("POST /b?delete HTTP/1.1", H, "Content-Length: 0"),
    "bad-two-lengths": head("PUT / HTTP/1.1", H, "Content-Length: 1", "Content-Length: 1"),
    "bad-cl-te": head("PUT / HTTP/1.1", H, "Content-Length: 1", "Transfer-Encoding: chunked"),
    "bad-te-te": head("PUT / HTTP/1.1", H, "Transfer-Encoding: chunked", "Transfer-Encoding: chunked"),
    "bad-te-list": head("PUT / HTTP/1.1", H, "Transfer-Encoding: gzip, chunked"),
    "bad-te-tab": head("PUT / HTTP/1.1", H, "Transfer-Encoding: chunked\t "),
    "bad-te-10": head("PUT / HTTP/1.0", H, "Transfer-Encoding: chunked"),
    "bad-length": head("PUT / HTTP/1.1", H, "Content-Length: 18446744073709551617"),
    "bad-length-sign": head("PUT / HTTP/1.1", H, "Content-Length: +1"),
    "bad-length-empty": head("PUT / HTTP/1.1", H, "Content-Length:"),
    "bad-expect": head("PUT / HTTP/1.1", H, "Expect: 200-ok", "Content-Length: 1"),
    "bad-no-host": head("GET / HTTP/1.1"),
    "bad-two-hosts": head("GET / HTTP/1.1", H, H),
    "bad-host": head("GET / HTTP/1.1", "Host: a/b"),
    "bad-fold": head("GET / HTTP/1.1", H, "A: b", " folded"),
    "bad-lf": b"GET / HTTP/1.1\nHost: h\r\n\r\n",
    "bad-lf-header": b"GET / HTTP/1.1\r\nHost: h\n\r\n",
    "bad-cr": b"GET / HTTP/1.1\r\nHost: h\r\nA: b\rC: d\r\n\r\n",
    "bad-space-colon": head("GET / HTTP/1.1", H, "A : b"),
    "bad-nul": head("GET / HTTP/1.1", H, "A: \0"),
    "bad-name": head("GET / HTTP/1.1", H, "A(b): c"),
    "bad-target": head("GET x HTTP/1.1", H),
    "bad-target-byte": head("GET /\x80 HTTP/1.1", H),
    "bad-version": head("GET / HTTP/2.0", H),
    "bad-version-text": head("GET / http/1.1", H),
    "bad-method": head("FROB / HTTP/1.1", H),
    "bad-method-long": head("F" * 33 + " / HTTP/1.1", H),
    "bad-tls": b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
    "bad-many": head("GET / HTTP/1.1", H, *["A:"] * 100),
    "most-headers": head("GET / HTTP/1.1", H, *["A:"] * 99),
    "bad-long-target": head("GET /" + "a" * 8192 + " HTTP/1.1", H),
    "bad-long-line": b"GET /" + b"a" * 8300,
    "bad-long-head": head("GET / HTTP/1.1", H, "L: " + "x" * 32768),
    "long-head": head("GET / HTTP/1.1", H, "L: " + "x" * 32000),
}

BODIES = {
    "empty": b"0\r\n\r\n",
    "one": b"5\r\nhello\r\n0\r\n\r\n",
    "two": b"3\r\nabc\r\n000A;name=value;x=\"y\"\r\n0123456789\r\n0\r\n\r\n",
    "trailers": b"1\r\nx\r\n0\r\nA: b\r\nC:\t d \r\n\r\nGET",
    "big": b"400\r\n" + b"z" * 1024 + b"\r\n0\r\n\r\n",
    "tiny-chunks": b"1\r\na\r\n" * 60 + b"0\r\n\r\n",
    "bad-size": b"g\r\n", "bad-size-empty": b"\r\n", "bad-size-sign": b"-1\r\n", "bad-size-0x": b"0x1\r\na\r\n",
    "bad-size-space": b"1 \r\na\r\n0\r\n\r\n", "bad-size-long": b"00000000000000001\r\na\r\n0\r\n\r\n",
    "bad-size-huge": b"4000000000000001\r\n", "bad-lf": b"1\na\r\n0\r\n\r\n", "bad-crcr": b"1\r\r\na",
    "bad-data-end": b"1\r\nab\r\n0\r\n\r\n", "bad-data-lf": b"1\r\na\n0\r\n\r\n",
    "bad-ext": b"1;\x01\r\na\r\n0\r\n\r\n",
    "bad-ext-long": b"1;" + b"e" * 16385 + b"\r\na\r\n0\r\n\r\n",
    "ext-long": b"1;" + b"e" * 16384 + b"\r\na\r\n0\r\n\r\n",
    "bad-trailer": b"0\r\n: b\r\n\r\n", "bad-trailer-name": b"0\r\nA b: c\r\n\r\n",
    "bad-trailer-value": b"0\r\nA: \x7f\r\n\r\n",
    "bad-trailer-long": b"0\r\nA:" + b"t" * 8190 + b"\r\n\r\n", "trailer-long": b"0\r\nA:" + b"t" * 8188 + b"\r\n\r\n",
    "ext-quoted": b'1;a;b="c\\"d;e";f=g\r\na\r\n0\r\n\r\n', "bad-ext-name": b"1;=x\r\na\r\n",
    "bad-ext-value": b"1;a=\r\na\r\n", "bad-ext-quoted": b'1;a="b\r\na\r\n',
    "bad-ext-behind": b'1;a="b"c\r\na\r\n', "bad-ext-blank": b"1;a =b\r\na\r\n",
    "bad-trailer-length": b"0\r\nContent-Length: 1\r\n\r\n",
    "bad-trailer-te": b"0\r\ntransfer-encoding: chunked\r\n\r\n",
    "trailer-like": b"0\r\nContent-Lengths: 1\r\nTransfer-Encoding2: x\r\nHos: t\r\n\r\n", "cut": b"5\r\nhel",
    "cut-end": b"0\r\n\r",
}


def with_body(line, body, *headers):
    return head(line, H, *headers) + body


def conn_seeds():
    out = {"get-get": HEADS["get"] * 3, "blank": b"\r\n\r\n" + HEADS["get"], "bad-blank": b"\r\n" * 5 + HEADS["get"],
           "bad-cr": b"\r\rGET", "head10": HEADS["get10"], "keep10": HEADS["get10-keep"] * 2}
    for i in range(8):
        line = "PUT /%d HTTP/1.1" % i
        out["length-%d" % i] = with_body(line, b"hello", "Content-Length: 5") + HEADS["get"]
        out["chunked-%d" % i] = with_body(line, BODIES["two"], "Transfer-Encoding: chunked") + HEADS["get"]
    for name in ("bad-size", "bad-lf", "cut", "trailers", "big"):
        out["body-" + name] = (with_body("PUT /%s HTTP/1.1" % name, BODIES[name], "Transfer-Encoding: chunked")
                               + HEADS["get"])
    out["expect"] = with_body("PUT /e HTTP/1.1", b"12345678", "Expect: 100-continue", "Content-Length: 8") * 2
    out["expect-1"] = (with_body("PUT /1 HTTP/1.1", b"12345678", "Expect: 100-continue", "Content-Length: 8")
                       + HEADS["get"])
    out["large"] = with_body("PUT /L HTTP/1.1", b"q" * 40000, "Content-Length: 40000") + HEADS["get"]
    out["large-chunk"] = with_body("PUT /L HTTP/1.1", b"9c40\r\n" + b"q" * 40000 + b"\r\n0\r\n\r\n",
                                   "Transfer-Encoding: chunked") + HEADS["get"]
    out["huge"] = with_body("PUT /1 HTTP/1.1", b"q" * 100, "Content-Length: 4000000000") + HEADS["get"]
    out["early"] = with_body("PUT /1 HTTP/1.1", b"q" * 3000, "Content-Length: 3000") + HEADS["get"]
    out["ahead"] = with_body("GET /0 HTTP/1.1", b"") + HEADS["get"] * 400
    out["head"] = head("HEAD /2 HTTP/1.1", H) + head("HEAD /3 HTTP/1.1", H)
    for name in ("bad-cl-te", "bad-two-lengths", "bad-tls", "bad-version", "connect", "bad-fold"):
        out[name] = HEADS["get"] + HEADS[name] + HEADS["get"]
    return out


def part(number, *lines):
    return bytes([number]) + b"".join(lines)


def values_seeds():
    text = {
        0: [b"\x20a%20b%2F", b"\x01%e2%82%ac%", b"\x00%zz", b"\xff%00+", b"\x01abc%4"],
        1: [b"Sun, 06 Nov 1994 08:49:37 GMT", b"Sunday, 06-Nov-94 08:49:37 GMT", b"Sun Nov  6 08:49:37 1994",
            b"Sat, 29 Feb 2020 23:59:60 GMT", b"Sun, 30 Feb 2020 00:00:00 GMT", b"Fri, 31 Dec 9999 23:59:59 GMT",
            b"Mon, 01 Jan 0000 00:00:00 GMT", b"\xff" * 8],
        2: [b"\0\0\0\x04\0" + r
            for r in (b"bytes=0-0", b"bytes=-5", b"bytes=5-", b" bytes= 1 - 99999999999999999999999",
                      b"bytes=1-2,4-5", b"bytes=9-3", b"bytes=2000-", b"bytes=-0", b"items=0-1", b"bytes=x-")],
        3: [b"abc\n\"abc\"", b"abc\n\"x\", W/\"abc\"", b"abc\n*", b"abc\n&quot;abc&quot;", b"abc\n&#34;abc&#34;,",
            b"abc\n,,\t"],
        4: [b"\x60\0\0\0abc\n\0\"abc\"\n", b"\x60\0\0\0abc\n\1*\n", b"\x60\0\0\0abc\n\2Sun, 06 Nov 1994 08:49:37 GMT\n",
            b"\x2e\0\0\0abc\n\3Sun, 06 Nov 1994 08:49:37 GMT\n\0x\n"],
        5: [b"\xff00fFaB", b"\x02dXNlcjpwYXNz", b"\xffQQ==", b"\xffQUI=", b"\xffQR==", b"\xff====",
            b"\x04<&>\"\r\n\t\x01\xef\xbf\xbe\xf0\x9f\x98\x80\xed\xa0\x80"],
        6: [b"64KiB", b"18446744073709551615", b"99999999TiB", b"30s", b"500ms", b"7d", b"[::1]:9000", b":80",
            b"h:65536", b"a.b:1", b"[fe80::1%eth0]:1", b"/a//b/./c/", b"/../x", b"/", b"a-b_c.1", b"-x"],
    }
    return {"%d-%d" % (kind, i): part(kind, t) for kind, all_ in text.items() for i, t in enumerate(all_)}


# ---- S3 ----

AUTH = "Authorization: Basic " + base64.b64encode(b"anna:anna's secret").decode()
XML = (b'<CreateBucketConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">'
       b'<LocationConstraint>%s</LocationConstraint></CreateBucketConfiguration>')


def s3(line, *headers, body=None, anonymous=True):
    headers = (H,) + headers + (("Content-Length: %d" % len(body),) if body is not None else ())
    return bytes([anonymous]) + head(line, *headers) + (body or b"")


def upload_seeds():
    upload, gone, md5 = "?uploadId=" + "01" * 16, "?uploadId=" + "00" * 16, b"0123456789abcdef0123456789abcdef"
    part = b"<Part><PartNumber>%d</PartNumber><ETag>&#34;" + md5 + b"&#34;</ETag></Part>"
    done = b"<CompleteMultipartUpload>" + part % 1 + part % 4 + b"</CompleteMultipartUpload>"
    return {
        "upload": s3("POST /photos/a?uploads HTTP/1.1", "x-amz-checksum-algorithm: CRC32C",
                     "x-amz-checksum-type: FULL_OBJECT", "x-amz-tagging: a=b"),
        "upload-sum-bad": s3("POST /photos/a?uploads HTTP/1.1", "x-amz-checksum-algorithm: SHA1",
                             "x-amz-checksum-type: FULL_OBJECT"),
        "upload-part": s3("PUT /photos/a%s&partNumber=1 HTTP/1.1" % upload, "Expect: 100-continue",
                          "x-amz-checksum-crc32: NhCmhg==", body=b"hello"),
        "upload-part-gone": s3("PUT /photos/a%s&partNumber=1 HTTP/1.1" % gone, body=b"hello"),
        "upload-part-0": s3("PUT /photos/a%s&partNumber=0 HTTP/1.1" % upload, body=b"hello"),
        "upload-copy": s3("PUT /photos/a%s&partNumber=2 HTTP/1.1" % upload, "x-amz-copy-source: photos/b",
                          "x-amz-copy-source-range: bytes=1-9", body=b""),
        "upload-copy-bad": s3("PUT /photos/a%s&partNumber=2 HTTP/1.1" % upload, "x-amz-copy-source: photos/b",
                              "x-amz-copy-source-range: bytes=1-9,11-12", body=b""),
        "upload-parts": s3("GET /photos/a%s&max-parts=1&part-number-marker=1&encoding-type=url HTTP/1.1" % upload),
        "upload-abort": s3("DELETE /photos/a%s HTTP/1.1" % upload),
        "upload-complete": s3("POST /photos/a%s HTTP/1.1" % upload, "x-amz-mp-object-size: 10485760",
                              "If-None-Match: *", body=done),
        "upload-complete-sum": s3("POST /photos/a%s HTTP/1.1" % upload, "x-amz-checksum-crc32: bad", body=done),
        "upload-complete-gone": s3("POST /photos/a%s HTTP/1.1" % gone, body=done),
        "upload-complete-order": s3("POST /photos/a%s HTTP/1.1" % upload, body=b"<CompleteMultipartUpload>" + part % 2
                                    + part % 1 + b"</CompleteMultipartUpload>"),
        "upload-complete-bad": s3("POST /photos/a%s HTTP/1.1" % upload, body=b"<CompleteMultipartUpload/>"),
        "uploads-list": s3("GET /photos?uploads&delimiter=/&key-marker=a&upload-id-marker=%s HTTP/1.1" % ("01" * 16)),
        "uploads-page": s3("GET /photos?uploads&max-uploads=2&encoding-type=url HTTP/1.1"),
        "get-part": s3("GET /photos/parts?partNumber=2 HTTP/1.1"),
        "get-part-none": s3("HEAD /photos/parts?partNumber=9 HTTP/1.1"),
        "attributes-parts": s3("GET /photos/parts?attributes HTTP/1.1", "x-amz-object-attributes: ObjectParts",
                               "x-amz-max-parts: 1"),
    }


SSE = "x-amz-server-side-encryption"
SSE_CLIENT = [SSE + "-customer-algorithm: AES256", SSE + "-customer-key: " + "QUFB" * 10 + "QUE=",
              SSE + "-customer-key-md5: UhbdzFjo2t5SVgded/ZC2g=="]


def s3_seeds():
    out = {
        "service": s3("GET / HTTP/1.1"),
        "service-max": s3("GET /?max-buckets=1&prefix=p&continuation-token=x HTTP/1.1"),
        "service-max-bad": s3("GET /?max-buckets=0 HTTP/1.1"), "service-put": s3("PUT / HTTP/1.1"),
        "bucket-put": s3("PUT /photos HTTP/1.1"), "bucket-put-exists": s3("PUT /no-photos HTTP/1.1"),
        "bucket-put-pool": s3("PUT /photos HTTP/1.1", "x-kofn-pool: fast"),
        "bucket-put-pool-bad": s3("PUT /photos HTTP/1.1", "x-kofn-pool: system"),
        "bucket-head": s3("HEAD /photos HTTP/1.1"), "bucket-head-no": s3("HEAD /no-photos HTTP/1.1"),
        "bucket-bad": s3("GET /bad-photos HTTP/1.1"),
        "bucket-delete": s3("DELETE /photos/ HTTP/1.1"), "location": s3("GET /photos?location HTTP/1.1"),
        "acl": s3("GET /photos?acl HTTP/1.1"), "version": s3("GET /photos/a?versionId=null HTTP/1.1"),
        "uploads": s3("POST /photos/a?uploads HTTP/1.1"),
        "list": s3("GET /photos HTTP/1.1"),
        "list2": s3("GET /photos?list-type=2&prefix=a%2F&delimiter=%2f&max-keys=2&fetch-owner=true&start-after=a%00b "
                    "HTTP/1.1"),
        "list-url": s3("GET /photos?encoding-type=url&marker=%ff+%2B&delimiter=/&max-keys=1&prefix=%e2%82%ac HTTP/1.1"),
        "list-token": s3("GET /photos?list-type=2&max-keys=1&continuation-token=@TOKEN@ HTTP/1.1"),
        "list-token-bad": s3("GET /photos?list-type=2&continuation-token=" + "ab" * 20 + " HTTP/1.1"),
        "list-zero": s3("GET /photos?list-type=2&max-keys=0 HTTP/1.1"),
        "list-type": s3("GET /photos?list-type=3 HTTP/1.1"),
        "list-max": s3("GET /photos?max-keys=2147483648 HTTP/1.1"),
        "list-enc": s3("GET /photos?encoding-type=x HTTP/1.1"),
        "list-long": s3("GET /photos?prefix=" + "a" * 1025 + " HTTP/1.1"),
        "params": s3("GET /photos?" + "&".join("a=%d" % i for i in range(33)) + " HTTP/1.1"),
        "params-long": s3("GET /photos?a=" + "b" * 4100 + " HTTP/1.1"), "params-bad": s3("GET /photos?a=%zz HTTP/1.1"),
        "params-odd": s3("GET /photos?&&=&a&=b&c= HTTP/1.1"),
        "put": s3("PUT /photos/a%20b/c HTTP/1.1", "Content-Type: text/plain", "x-amz-meta-a: 1", "x-amz-meta-a: 2",
                  "x-amz-meta-b: 3",
                  "Content-MD5: XUFAKrxLKna5cZ2REBfFkg==", "x-amz-storage-class: STANDARD_IA",
                  "Cache-Control: no-cache", body=b"hello"),
        "put-empty": s3("PUT /photos/a HTTP/1.1", body=b""), "put-none": s3("PUT /photos/a HTTP/1.1"),
        "put-chunked": s3("PUT /photos/a HTTP/1.1", "Transfer-Encoding: chunked") + BODIES["two"],
        "put-bad-chunk": s3("PUT /photos/a HTTP/1.1", "Transfer-Encoding: chunked") + BODIES["bad-size"],
        "put-if-none": s3("PUT /photos/a HTTP/1.1", "If-None-Match: *", "Expect: 100-continue", body=b"hello"),
        "put-if-match": s3("PUT /photos/a HTTP/1.1", 'If-Match: "abc"', body=b"hello"),
        "put-if-both": s3("PUT /photos/a HTTP/1.1", 'If-Match: "abc"', "If-None-Match: *", body=b"x"),
        "put-if-etag": s3("PUT /photos/a HTTP/1.1", 'If-None-Match: "abc"', body=b"x"),
        "put-no": s3("PUT /photos/no HTTP/1.1", body=b"hello"),
        "put-bad": s3("PUT /photos/bad HTTP/1.1", body=b"hello"),
        "put-md5-bad": s3("PUT /photos/a HTTP/1.1", "Content-MD5: x", body=b"hello"),
        "put-copy": s3("PUT /photos/a HTTP/1.1", "x-amz-copy-source: /b/c", body=b""),
        "put-class": s3("PUT /photos/a HTTP/1.1", "x-amz-storage-class: GLACIER", body=b"x"),
        "put-streaming": s3("PUT /photos/a HTTP/1.1", "x-amz-content-sha256: STREAMING-AWS4", body=b"x"),
        "put-huge": s3("PUT /photos/a HTTP/1.1", "Content-Length: 5368709121"),
        "put-meta-long": s3("PUT /photos/a HTTP/1.1", "x-amz-meta-a: " + "m" * 2048, body=b"x"),
        "put-meta-name": s3("PUT /photos/a HTTP/1.1", "x-amz-meta-" + "n" * 256 + ": x", body=b"x"),
        "put-short": s3("PUT /photos/a HTTP/1.1", "Content-Length: 10") + b"12345",
        "get": s3("GET /photos/a HTTP/1.1"), "get-head": s3("HEAD /photos/a HTTP/1.1"),
        "get-no": s3("GET /photos/no HTTP/1.1"), "get-empty": s3("GET /photos/empty HTTP/1.1"),
        "get-range": s3("GET /photos/a HTTP/1.1", "Range: bytes=1-10"),
        "get-range-bad": s3("GET /photos/a HTTP/1.1", "Range: bytes=1000-"),
        "get-if-range": s3("GET /photos/a HTTP/1.1", "Range: bytes=-5", 'If-Range: "0123456789abcdef"'),
        "get-if-range-date": s3("GET /photos/a HTTP/1.1", "Range: bytes=0-0",
                                "If-Range: Sun, 06 Nov 1994 08:49:37 GMT"),
        "get-304": s3("GET /photos/a HTTP/1.1", 'If-None-Match: "0123456789abcdef"'),
        "get-412": s3("GET /photos/a HTTP/1.1", 'If-Match: "x"'),
        "get-since": s3("GET /photos/a HTTP/1.1", "If-Modified-Since: Sun, 06 Nov 1994 08:49:37 GMT"),
        "get-unsince": s3("GET /photos/a HTTP/1.1", "If-Unmodified-Since: Sun, 06 Nov 1993 08:49:37 GMT"),
        "copy": s3("PUT /photos/a HTTP/1.1", "x-amz-copy-source: /photos/c%20d", body=b""),
        "copy-self": s3("PUT /photos/a HTTP/1.1", "x-amz-copy-source: photos/a", body=b""),
        "copy-replace": s3("PUT /photos/a HTTP/1.1", "x-amz-copy-source: photos/a", "x-amz-metadata-directive: REPLACE",
                           "x-amz-tagging-directive: REPLACE", "x-amz-tagging: a=b&c=d%20e", body=b""),
                           "copy-if": s3("PUT /photos/a HTTP/1.1", "x-amz-copy-source: photos/empty",
                                         "x-amz-copy-source-if-none-match: x", body=b""),
        "tags": s3("GET /photos/a?tagging HTTP/1.1"),
        "tags-put": s3("PUT /photos/a?tagging HTTP/1.1",
                       body=b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"),
                       "tags-race": s3("DELETE /photos/race?tagging HTTP/1.1"),
                       "tags-older": s3("DELETE /photos/race?tagging&versionId=" + "01" * 16 + " HTTP/1.1"),
                       "cors-put": s3("PUT /photos?cors HTTP/1.1",
                                      body=b"<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>"
                                      b"<AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>"),
                                      "attributes": s3("GET /photos/a?attributes HTTP/1.1",
                                                       "x-amz-object-attributes: ETag, "
                                                       "ObjectSize,Checksum,StorageClass"),
        "delete-many": s3("POST /photos?delete HTTP/1.1",
                          body=b"<Delete><Quiet>false</Quiet><Object><Key>a&#1;b</Key></Object><Object><Key>c</Key>"
                          b"<ETag>x</ETag></Object></Delete>"),
                          "overrides": s3("GET /photos/a?response-content-type=a%2Fb&partNumber=1 HTTP/1.1"),
        "delete": s3("DELETE /photos/a HTTP/1.1"), "delete-if": s3("DELETE /photos/a HTTP/1.1", 'If-Match: "abc"'),
        "delete-if-none": s3("DELETE /photos/a HTTP/1.1", "If-None-Match: *"),
        "delete-no": s3("DELETE /photos/bad HTTP/1.1"),
        "key-nul": s3("GET /photos/a%00b HTTP/1.1"), "key-utf8": s3("GET /photos/%c3%28 HTTP/1.1"),
        "key-long": s3("GET /photos/" + "k" * 1025 + " HTTP/1.1"), "key-esc": s3("GET /photos/%4 HTTP/1.1"),
        "bucket-name": s3("GET /Ab HTTP/1.1"), "bucket-ip": s3("GET /1.2.3.4 HTTP/1.1"),
        "bucket-long": s3("GET /" + "b" * 64 + " HTTP/1.1"), "bucket-xn": s3("GET /xn--a HTTP/1.1"),
        "bucket-esc": s3("GET /%zz HTTP/1.1"), "bucket-dots": s3("GET /a..b HTTP/1.1"),
        "bucket-alias": s3("GET /abc-s3alias HTTP/1.1"), "key-no-bucket": s3("GET //a HTTP/1.1"),
        "auth": s3("GET / HTTP/1.1", AUTH, anonymous=False), "auth-none": s3("GET / HTTP/1.1", anonymous=False),
        "auth-bad": s3("GET / HTTP/1.1", AUTH[:-8] + "AAAA", anonymous=False),
        "auth-key": s3("GET / HTTP/1.1", "authorization: BASIC  eDp5", anonymous=False),
        "auth-colon": s3("GET / HTTP/1.1", "Authorization: Basic eHh5", anonymous=False),
        "auth-sig": s3("GET / HTTP/1.1", "Authorization: AWS4-HMAC-SHA256 Credential=a", anonymous=False),
        "auth-two": s3("GET / HTTP/1.1", AUTH, AUTH, anonymous=False),
        "pipeline": s3("GET /photos/a HTTP/1.1") + s3("PUT /photos/a HTTP/1.1", body=b"hello")[1:]
        + s3("HEAD /photos/a HTTP/1.1")[1:] + s3("GET /photos HTTP/1.1")[1:],
        "refused": s3("GET / HTTP/1.1") + HEADS["bad-cl-te"],
        "sse": s3("PUT /photos/a HTTP/1.1", SSE + ": AES256", body=b"hello"),
        "sse-kms": s3("PUT /photos/a HTTP/1.1", SSE + ": aws:kms", SSE + "-aws-kms-key-id: k2", body=b"hello"),
        "sse-client": s3("PUT /photos/a HTTP/1.1", *SSE_CLIENT, body=b"hello"),
        "sse-upload": s3("POST /photos/a?uploads HTTP/1.1", *SSE_CLIENT),
        "sse-get": s3("GET /photos/a HTTP/1.1", *SSE_CLIENT),
        "sse-copy": s3("PUT /photos/a HTTP/1.1", "x-amz-copy-source: photos/c", SSE + ": aws:kms", body=b""),
    }
    for name, body in {"pool": XML % b"fast", "region": XML % b"eu-1", "us": XML % b"us-east-1",
                       "unknown": XML % b"moon", "long": XML % (b"x" * 70), "cut": (XML % b"fast")[:-3],
                       "other": b"<Other/>", "doctype": b'<!DOCTYPE x [<!ENTITY a "b">]><CreateBucketConfiguration>&'
                       b'a;</CreateBucketConfiguration>',
                       "laughs": b'<!DOCTYPE x [<!ENTITY a "' + b"h" * 400 + b'"><!ENTITY b "' + b"&a;" * 100
                       + b'"><!ENTITY c "' + b"&b;" * 100 + b'">]><CreateBucketConfiguration><LocationConstraint>&'
                       b'c;</LocationConstraint></CreateBucketConfiguration>',
                       "prefix": b'<a:CreateBucketConfiguration xmlns:a="x">'
                       b'<a:LocationConstraint>fast</a:LocationConstraint></a:CreateBucketConfiguration>'}.items():
        out["xml-" + name] = s3("PUT /photos HTTP/1.1", body=body)
    out["xml-big"] = s3("PUT /photos HTTP/1.1", body=b" " * 65537)
    out.update(upload_seeds())
    return out


# ---- the configuration, documents, signatures ----

YAML_ONE = """cluster: {name: c1, secret: 0123456789abcdef}
hosts:
  - {id: n1, address: "10.0.0.1:9001", zone: a, drives: [/d1, {name: two, path: /d2}]}
  - {id: n2, address: "10.0.0.2:9001", drives: [/d1, /d2]}
  - {id: n3, address: "h3:9001", drives: [/d1, /d2]}
pools:
  - {name: default, k: 2, m: 1}
  - {name: wide, k: 4, m: 2, technique: cauchy, stripe_unit: 128KiB, write_quorum: 5,
     drives: [n1//d1, n1/two, n2//d1, n2//d2, n3//d1, n3//d2]}
default_pool: wide
users:
  - {name: root, access_key: AKIA, secret_key: 12345678}
  - {access_key: BKIA, secret_key_file: /secret}
server: {host: n2, s3_listen: ":9000", log_level: warn, workers: 4, buffer_bytes: 64MiB, shutdown_grace: 10s}
drive: {reserve_bytes: auto}
"""
YAML_TWO = """# one host
hosts:
- id: solo
  address: 127.0.0.1:9001
  drives:
  - /d1
pools:
- name: p
  k: 1
  m: 0
server:
  s3_listen: "127.0.0.1:9000"
"""


def config_seeds():
    ff = b"\xff"
    one, two = YAML_ONE.encode(), YAML_TWO.encode()
    out = {"one": one + ff + ff + b"a secret of a file\n", "two": two,
           "env": two + ff + b"KOFN_SERVER_WORKERS=3\nKOFN_USERS_0_ACCESS_KEY=abc\nKOFN_USERS_0_SECRET_KEY=12345678\n"
           b"KOFN_ROOT_ACCESS_KEY=rooot\nKOFN_ROOT_SECRET_KEY=rootrootroot\nOTHER=1",
           "env-bad": two + ff + b"KOFN_SERVER_WORKRES=3", "env-list": two + ff
           + b"KOFN_POOLS_0_STRIPE_UNIT=128KiB\nKOFN_HOSTS_5_ID=x", "env-number": two + ff + b"KOFN_POOLS_NAME=x",
           "env-root": two + ff + b"KOFN_ROOT_NAME=x", "env-file": two + ff + b"KOFN_CLUSTER_SECRET_FILE=/s" + ff
           + b"0123456789abcdef0", "env-top": two + ff + b"KOFN_DEFAULT_POOL=p",
           "env-list-field": two + ff + b"KOFN_POOLS_0_DRIVES=x", "secret-long": two + ff
           + b"KOFN_CLUSTER_SECRET_FILE=/s" + ff + b"s" * 300, "secret-none": two + ff + b"KOFN_CLUSTER_SECRET_FILE=/s",
           "empty": b"", "comment": b"# nothing\n", "two-documents": two + b"---\nx: y\n", "list": b"- a\n",
           "scalar": b"x", "not-yaml": b"a: [", "tab": b"a:\n\t- b", "alias": b"hosts: &a [*a]\n",
           "alias-map": b"&a cluster: *a\n",
           "nul": b'cluster: {name: "a\\0b"}', "twice": two + b"drive: {}\ndrive: {}\n",
           "field-twice": b"cluster: {name: a, name: b}", "unknown": b"cluser: {}",
           "unknown-field": b"server: {workes: 1}", "key-list": b"[a]: b", "key-list-2": b"cluster: {[a]: b}",
           "map-value": b"cluster: {name: {a: b}}", "list-value": b"hosts: {}", "drives-value": b"hosts: [{drives: x}]",
           "scalar-section": b"cluster: x", "items": b"users: [" + b"x," * 65 + b"]",
           "utf16": "cluster: {name: x}".encode("utf-16")}
    changes = {"k0": ("k: 2", "k: 0"), "km": ("k: 2, m: 1", "k: 20, m: 20"),
               "xor": ("m: 2, technique: cauchy", "m: 2, technique: xor"),
               "none": ("m: 2, technique: cauchy", "m: 2, technique: none"), "tech": ("cauchy", "magic"),
               "unit": ("128KiB", "100"), "unit64": ("128KiB", "5000"), "wq": ("write_quorum: 5", "write_quorum: 2"),
               "drive": ("n1/two", "n9/two"), "drive2": ("n1/two", "n1//d1"), "dup-id": ("id: n2", "id: n1"),
               "dup-address": ("10.0.0.2", "10.0.0.1"),
               "dup-pool": ("name: wide", "name: default"), "system": ("name: wide", "name: system"),
               "default": ("default_pool: wide", "default_pool: x"), "host": ("host: n2", "host: n7"),
               "no-host": ("host: n2, ", ""), "path": ("/d1", "d1"), "dots": ("/d2}", "/../d2}"),
               "unsafe": ("name: c1,", "name: c1, allow_unsafe_layout: true,"),
               "secret": (", secret: 0123456789abcdef", ""), "user": ("BKIA", "AKIA"), "level": ("warn", "loud"),
               "bool": ("name: c1,", "name: c1, allow_unsafe_layout: maybe,"),
               "port": ("9001", "99999"), "size": ("64MiB", "64MiBx"), "time": ("10s", "10"),
               "no-users": ("users:\n", "usersx:\n"), "dup-drive": ("drives: [/d1, /d2]", "drives: [/d1, /d1]"),
               "fourplus": ("k: 4, m: 2", "k: 6, m: 1"), "secret-ctl": ("12345678", "\"1234567\\x01\"")}
    for name, (a, b) in changes.items():
        out["change-" + name] = YAML_ONE.replace(a, b).encode() + ff + ff + b"a secret of a file\n"
    out["anonymous"] = two.replace(b"127.0.0.1:9000", b"0.0.0.0:9000")
    out["anonymous-ok"] = two.replace(b'"127.0.0.1:9000"', b'"0.0.0.0:9000"\n  anonymous: true')
    return out



def xml_seeds():
    """The documents that S3 clients send, and what a reader must refuse."""
    ns = b' xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'
    return {
        "location": b"<CreateBucketConfiguration" + ns
        + b"><LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>",
        "delete": b"<?xml version='1.0' encoding='UTF-8'?>\n<Delete" + ns + b"><Quiet>true</Quiet><Object><Key>a&"
        b"amp;b</Key></Object><Object><Key>c</Key><VersionId>null</VersionId></Object></Delete>",
        "complete": b"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>&#34;abc&quot;</ETag></Part>"
        b"</CompleteMultipartUpload>",
        "tagging": b"<Tagging><TagSet><Tag><Key>k</Key><Value/></Tag></TagSet></Tagging>",
        "cors": b"<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin>"
        b"<MaxAgeSeconds>30</MaxAgeSeconds></CORSRule></CORSConfiguration>",
        "lifecycle": b"<LifecycleConfiguration><Rule><ID>x</ID><Filter><And><Prefix>p</Prefix><Tag><Key>a</Key>"
        b"<Value>b</Value></Tag></And></Filter><Status>Enabled</Status><Expiration>"
        b"<Date>2026-11-30T00:00:00.000Z</Date></Expiration></Rule></LifecycleConfiguration>",
        "versioning": b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
        "prefixed": b"<s3:T xmlns:s3='urn:x'><s3:A b='c'>1</s3:A><![CDATA[<]]></s3:T>",
        "bom": b"\xef\xbb\xbf<a>2025-11-30</a>", "deep": b"<a>" * 12 + b"</a>" * 12,
        "too-deep": b"<a>" * 13 + b"</a>" * 13,
        "doctype": b"<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>",
        "external": b"<!DOCTYPE a SYSTEM 'file:///etc/passwd'><a/>", "entity": b"<a>&b;</a>",
        "comment": b"<a><!-- x --><?p q?>t<b/>u</a>", "utf16": "<a>x</a>".encode("utf-16"),
        "many": b"<a>" + b"<b/>" * 250 + b"</a>", "unclosed": b"<a><b>", "two": b"<a/><b/>", "number": b"<a> 1000 </a>",
        "true": b"<a>true</a>", "nul": b"<a>\0</a>"}


def form_seeds():
    def part(name, value, more=b""):
        return b'--b\r\nContent-Disposition: form-data; name="' + name + b'"' + more + b"\r\n\r\n" + value + b"\r\n"

    good = (part(b"key", b"up/${filename}") + part(b"x-amz-meta-a", b"")
            + part(b"file", b"data\r\n--x", b'; filename="C:\\a\\b.txt"\r\nContent-Type: text/plain') + b"--b--\r\n")
    until = b'{"expiration":"2025-12-01T00:00:00.000Z","conditions":['
    forms = {"good": good, "preamble": b"hello\r\n\r\n" + good, "no-file": part(b"key", b"k") + b"--b--\r\n",
             "cut": good[:100], "near": part(b"a", b"\r\r\n-\r\n--\r\n--c") + good,
             "bad-name": b"--b\r\nX: y\r\n\r\nv",
             "bad-quote": b'--b\r\nContent-Disposition: form-data; name="a\r\n\r\n',
             "token": b"--b \r\nContent-Disposition: form-data;name=file\r\n\r\nx\r\n--b"}
    types = {"plain": b"multipart/form-data; boundary=b", "quoted": b'multipart/form-data; charset=x; boundary="a b"',
             "bad": b"multipart/form-data; boundary=", "long": b"multipart/form-data; boundary=" + b"x" * 71}
    policies = {"good": until
                + b'{"bucket":"buck"},["eq","$key","k"],{"acl":"private"},["content-length-range",1,10]]}',
                "starts": until
                + b'["starts-with","$bucket",""],["starts-with","$key",""],["starts-with","$acl","p"]]}',
                "extra": until + b'{"bucket":"buck"},["eq","$key","k"]]}', "bad-op": until + b'["in","$key","k"]]}',
                "bad-range": until + b'["content-length-range",-1,"x"]]}',
                "old": b'{"expiration":"2000-01-01T00:00:00Z","conditions":[]}'}
    out = {"form-" + n: b"\0\3\5" + d for n, d in forms.items()}
    out.update({"type-" + n: b"\1" + d for n, d in types.items()})
    out.update({"policy-" + n: b"\2" + d for n, d in policies.items()})
    return out


SCOPE4 = "KEY/20130524/us-east-1/s3/aws4_request"
AUTH4 = ("Authorization: Credential=%s, SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, Signature=%s"
         % (SCOPE4, "f0" * 32))


def sigv4_seeds():
    """A request line and header lines, without carriage returns; the Authorization header without its scheme."""
    def lines(*text):
        return ("\n".join(text) + "\n").encode("latin-1")

    common = ("host: h:9000", "x-amz-date: 20130524T000000Z", "x-amz-content-sha256: UNSIGNED-PAYLOAD")
    signed = ("Authorization: Credential=%s,SignedHeaders=host;x-amz-content-sha256;x-amz-date,Signature=%s"
              % (SCOPE4, "0a" * 32))
    query = ("X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=KEY%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&"
             "X-Amz-Date=20130524T000000Z")
    query += "&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature=" + "a0" * 32
    return {
        "get": lines("GET /test.txt", "Host: h", "Range: bytes=0-9", common[1], common[2], AUTH4),
        "spelled": lines("GET /b/a%20b+c=d//../x?uploads&prefix=a+b&prefix=%2B", *common, signed),
        "blanks": lines("PUT /b/k", *common, "x-amz-meta-a:  a   b  ",
                        signed.replace("x-amz-date,", "x-amz-date;x-amz-meta-a,")),
        "date": lines("GET /", "host: h", "date: Fri, 24 May 2013 00:00:00 GMT",
                      "Authorization: Credential=%s,SignedHeaders=date;host,Signature=%s" % (SCOPE4, "00" * 32)),
        "presigned": lines("GET /b/k?response-content-type=a%2Fb&" + query, "host: h"),
        "presigned-twice": lines("GET /b/k?" + query + "&X-Amz-Date=1", "host: h"),
        "presigned-hash": lines("PUT /b/k?" + query + "&X-Amz-Content-Sha256=" + "00" * 32, "host: h"),
        "presigned-token": lines("GET /b/k?" + query + "&X-Amz-Security-Token=t", "host: h"),
        "bad-escape": lines("GET /b/%zz?%=%&a=%4", *common, signed),
        "unsigned": lines("GET /b/k", *common, "x-amz-acl: private", signed),
        "v2-query": lines("GET /b/k?acl&versionId=%2B&AWSAccessKeyId=KEY&Expires=1175139620&"
                          "Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D", "x-amz-b: 1", "x-amz-a: 2", "x-amz-b: 3"),
        "v2-header": lines("PUT /b/k?uploads", "date: Tue, 27 Mar 2007 19:36:42 GMT", "content-md5: x",
                           "content-type: y", "Authorization: KEY:qgk2+6Sv9/oM7G3qLEjTH1a1l1g="),
        "policy4": lines("P /", "a:eyB9", "b:AWS4-HMAC-SHA256", "c:" + SCOPE4, "d:20130524T000000Z", "e:" + "00" * 32),
        "policy2": lines("P /", "a:eyB9", "b:", "c:", "d:", "e:", "f:KEY", "g:qgk2+6Sv9/oM7G3qLEjTH1a1l1g="),
        "odd-lists": lines("GET /", *common, "Authorization: , ,Credential=a/b/%s,SignedHeaders=;host;;,Signature=0"
                           % SCOPE4),
    }


def aws_chunked_seeds():
    def framed(kind, length, text):
        return bytes([kind]) + struct.pack(">H", length) + text

    sig = b";chunk-signature=" + b"0a" * 32
    signed = b"5" + sig + b"\r\nhello\r\n3" + sig + b"\r\nabc\r\n0" + sig + b"\r\n"
    total = b"x-amz-checksum-crc32:NhCmhg=="
    return {
        "signed": framed(0, 8, signed + b"\r\n"), "empty": framed(0, 0, b"0" + sig + b"\r\n\r\n"),
        "trailer": framed(1, 8, signed + total + b"\r\nx-amz-trailer-signature:" + b"b0" * 32 + b"\r\n\r\n"),
        "trailer-lf": framed(1, 8, signed + total + b"\n\r\nx-amz-trailer-signature:" + b"b0" * 32 + b"\r\n\r\n"),
        "unsigned": framed(2, 5, b"5\r\nhello\r\n0\r\n" + total + b"\r\n\r\n"),
        "unsigned-lf": framed(2, 5, b"5\r\nhello\r\n0\r\n" + total + b"\n\n"),
        "bare": framed(2, 5, b"05\r\nhello\r\n00\r\n\r\n"),
        "long": framed(2, 5, b"6\r\nhello!\r\n0\r\n\r\n"), "short": framed(2, 5, b"4\r\nhell\r\n0\r\n\r\n"),
        "many": framed(0, 200, (b"1" + sig + b"\r\na\r\n") * 200 + b"0" + sig + b"\r\n\r\n"),
        "names": framed(2, 0, b"0\r\nA:1\r\nb: 2 \r\nc:\r\n\r\n"),
        "same-name": framed(2, 0, b"0\r\na:1\r\nA:2\r\n\r\n"), "behind": framed(0, 0, b"0" + sig + b"\r\n\r\nx"),
    }


SEEDS = {
    "s3_form": form_seeds,
    "policy": policy_seeds,
    "users": users_seeds,
    "minio_export": minio_export_seeds,
    "minio_object": seeds_minio.object_seeds, "minio_system": seeds_minio.system_seeds,
    "openid": seeds_sts.openid_seeds,
    "sts": seeds_sts.sts_seeds,
    "sigv4": sigv4_seeds,
    "aws_chunked": aws_chunked_seeds,
    "s3_xml": xml_seeds,
    "http_head": lambda: HEADS,
    "http_chunked": lambda: BODIES,
    "http_values": values_seeds,
    "http_conn": conn_seeds,
    "s3_front": s3_seeds,
    "frame": storage.frame_seeds,
    "stream": storage.stream_seeds,
    "rows": storage.rows_seeds,
    "members": seeds_repair.members_seeds,
    "maintain": seeds_repair.maintain_seeds,
    "layout": seeds_repair.layout_seeds,
    "placement": storage.placement_seeds,
    "keys": storage.keys_seeds,
    "drive_files": storage.drive_seeds,
    "segment": storage.segment_seeds,
    "wal": seeds_rescue.wal_seeds,
    "rescue_index": seeds_rescue.index_seeds,
    "state_json": storage.state_seeds,
    "config": config_seeds,
}


def growing():
    """target -> family -> a function of a size, whose inputs should cost as much time as they have bytes."""
    ff = b"\xff"
    yaml = YAML_TWO.encode()

    def body(xml):
        return s3("PUT /photos HTTP/1.1", body=xml)

    def get(query):
        return s3("GET /photos?" + query + " HTTP/1.1")
    open_, close = b"<CreateBucketConfiguration>", b"</CreateBucketConfiguration>"
    return {
        "catalog": (20000, {
            "users": lambda n: b"users:\n" + b"".join(b"  u%d: {groups: a}\n" % i for i in range(n // 20)),
            "buckets": lambda n: b"buckets:\n" + b"".join(b"  box%d: {tags: {a: b}}\n" % i for i in range(n // 25))}),
        "http_head": (4000, {
            "no-line-end": lambda n: b"G" * n, "long-value": lambda n: head("GET / HTTP/1.1", H, "A: " + "x" * n),
            "blanks": lambda n: head("GET / HTTP/1.1", H, "A:" + " " * n),
            "connection": lambda n: head("GET / HTTP/1.1", H, "Connection: " + "," * n),
            "one-header-many-lines": lambda n: b"GET / HTTP/1.1\r\n" + b"A:\r\n" * (n // 4)}),
        "http_chunked": (60000, {
            "tiny-chunks": lambda n: b"1\r\na\r\n" * (n // 6) + b"0\r\n\r\n",
            "one-chunk": lambda n: b"%x\r\n" % n + b"a" * n + b"\r\n0\r\n\r\n"}),
        "http_values": (60000, {
            "percent": lambda n: part(0, b"\xff" + b"%41" * (n // 3)),
            "range": lambda n: part(2, b"\0\0\0\4\0bytes=" + b" " * n + b"1-"),
            "digits": lambda n: part(2, b"\0\0\0\4\0bytes=0-" + b"9" * n),
            "etags": lambda n: part(3, b"abc\n" + b'"x",' * (n // 4)),
            "etag-commas": lambda n: part(3, b"abc\n" + b"," * n),
            "etag-quotes": lambda n: part(3, b"abc\n" + b'"' * n),
            "base64": lambda n: part(5, b"\xff" + b"QUJD" * (n // 4)), "escapes": lambda n: part(5, b"\0" + b"<" * n),
            "broken-utf8": lambda n: part(5, b"\0" + b"\xff" * n), "path": lambda n: part(6, b"/." * (n // 2)),
            "number": lambda n: part(6, b"1" * n)}),
        "http_conn": (120000, {
            "requests": lambda n: HEADS["get"] * (n // len(HEADS["get"])),
            "skipped-chunks": lambda n: with_body("PUT /1 HTTP/1.1", b"1\r\na\r\n" * (n // 6) + b"0\r\n\r\n",
                                                  "Transfer-Encoding: chunked"),
            "read-chunks": lambda n: with_body("PUT /0 HTTP/1.1", b"1\r\na\r\n" * (n // 6) + b"0\r\n\r\n",
                                               "Transfer-Encoding: chunked"),
                                               "long-body": lambda n: with_body("PUT /0 HTTP/1.1", b"a" * n,
                                                                                "Content-Length: %d" % n)}),
        "policy": (8000, {
            "statements": lambda n: b'{"Statement":['
            + b",".join([b'{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"}'] * (n // 65)) + b"]}",
            "actions": lambda n: b'{"Statement":{"Effect":"Allow","Principal":"*","Resource":"*","Action":['
            + b",".join([b'"s3:a"'] * (n // 7)) + b"]}}\xffs3:b"}),
        "s3_xml": (20000, {
            "elements": lambda n: b"<a>" + b"<b/>" * (n // 4) + b"</a>", "deep": lambda n: b"<a>" * (n // 3),
            "text": lambda n: b"<a>" + b"&lt;" * (n // 4) + b"</a>", "blanks": lambda n: b"<a>" + b" " * n + b"</a>"}),
        "s3_front": (900, {
            "params": lambda n: get("&" * n), "params-names": lambda n: get("a&" * (n // 2)),
            "prefix": lambda n: get("prefix=" + "%41" * (n // 3)),
            "token": lambda n: get("list-type=2&continuation-token=" + "ab" * (n // 2)),
            "meta-joined": lambda n: s3("PUT /photos/a HTTP/1.1", *["x-amz-meta-a: "] * min(97, n // 15), body=b"")}),
        "s3_front/xml": (8000, {
            "deep": lambda n: body(open_ + b"<a>" * (n // 7) + b"</a>" * (n // 7) + close),
            "attributes": lambda n: body(b"<CreateBucketConfiguration "
                                         + b" ".join(b"a%d='1'" % i for i in range(n // 9)) + b"/>"),
            "text": lambda n: body(open_ + b"<LocationConstraint>" + b"x" * n + b"</LocationConstraint>" + close),
            "entities": lambda n: body(open_ + b"&lt;" * (n // 4) + close),
            "unclosed": lambda n: body(open_ + b"<!--" + b"-" * n),
            "laughs": lambda n: body(b"<!DOCTYPE x [<!ENTITY a '" + b"h" * (n // 2) + b"'>]>" + open_
                                     + b"&a;" * (n // 6) + close),
                                     "namespaces": lambda n: body(b"<CreateBucketConfiguration "
                                                                  + b" ".join(b"xmlns:a%d='1'" % i
                                                                              for i in range(n // 15)) + b"/>")}),
        "frame": (60000,
                  {"reply": lambda n: b"\2" + storage.reply(body=b"b" * n), "bye": lambda n: b"\5"
                   + storage.bye(words=b"w" * min(n, 1000)),
                   "hello": lambda n: b"\3" + storage.hello(canonical=b"c" * n + b"\0")}),
        "stream": (24,
                   {"frames": lambda n: b"\2" + storage.fr(4, storage.LONG_META | storage.LONG_BULK, 3, b"x" * 200,
                                                           255) * min(24, n // 8)}),
        "rows": (2000, {"attributes": lambda n: b"\x80k\n" + storage.row(attrs=((b"n", b""),) * min(128, n // 125)),
                        "value": lambda n: b"\x80k\n" + storage.row(attrs=((b"n", b"v" * (n - 1000)),)),
                        "keys": lambda n: b"\3"
                        + (b"\1" + b"B" * 16 + storage.str16(b"k") + struct.pack(">QQIBH", 1, 2, 3, 1, 5)) * (n // 40)
                        + b"\0"
                        + storage.str16(b"")}),
        "drive_files": (2000, {"id-name": lambda n: b"\x80kofn-drive 1\n" + b"x" * n,
                               "crcs": lambda n: bytes([0x82, 0, 1]) + b"kofntrlr" + b"\0" * n}),
        "state_json": (20000,
                       {"drives": lambda n: json.dumps({"format": 1, "cluster_name": "c", "host_id": "h",
                                                        "initialising": False,
                                                        "drives": [{"name": "d%d" % i, "boot_counter": 1}
                                                                   for i in range(n // 600)]}).encode(),
                        "names": lambda n: b"{" + b",".join(b'"%d":1' % i for i in range(n // 9)) + b"}",
                        "deep": lambda n: b"[" * n, "escapes": lambda n: b'"' + b"\\u00e4" * (n // 6) + b'"',
                        "digits": lambda n: b"1" * n}),
        "config": (20000, {
            "items": lambda n: b"users: [" + b"x," * (n // 2) + b"]", "deep-flow": lambda n: b"a: " + b"[" * n,
            "deep-map": lambda n: b"a: " + b"{a: " * (n // 4), "deep-block": lambda n: b"- " * (n // 2) + b"x",
            "anchors": lambda n: b"a: [" + b"".join(b"&a%d x," % i for i in range(n // 8)) + b"]",
            "aliases": lambda n: b"a: [&b x," + b"*b," * (n // 3) + b"]",
            "keys": lambda n: b"".join(b"a%d: x\n" % i for i in range(n // 8)),
            "long-scalar": lambda n: yaml + b"# " + b"x" * n, "quoted": lambda n: b'a: "' + b"\\x41" * (n // 4) + b'"',
            "questions": lambda n: b"? " * (n // 2), "tags": lambda n: b"%TAG ! x\n" * (n // 9) + b"--- a",
            "lines": lambda n: b"\n" * n + yaml,
            "environment": lambda n: yaml + ff + b"KOFN_X=" + b"x" * n,
            "secret": lambda n: yaml + ff + b"KOFN_CLUSTER_SECRET_FILE=/s" + ff + b"s" * n}),
    }


def write(path, data):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as f:
        f.write(data)


def main():
    if len(sys.argv) == 2 and not sys.argv[1].startswith("-"):
        for target, make in SEEDS.items():
            for name, data in make().items():
                write(os.path.join(sys.argv[1], target, "s-" + name), data)
    elif len(sys.argv) == 3 and sys.argv[1] == "--grow":
        for target, (base, families) in growing().items():
            for family, make in families.items():
                for times in (1, 2, 4, 8):
                    write(os.path.join(sys.argv[2], target.split("/")[0], family, str(times)), make(base * times))
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main()
