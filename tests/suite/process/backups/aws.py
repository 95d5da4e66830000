"""Administrates a bucket with Object Lock, or exchanges web tokens for keys as STS does."""

import base64
import hashlib
import hmac
import http.client
import http.server
import re
import ssl
import sys
import time
import urllib.parse
from collections.abc import Callable


def s3(endpoint, method, path, query="", body=b"", more=()):
    """Sends a request with signature version 4. Returns status and text of the answer."""
    host = endpoint.removeprefix("http://")
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    digest = hashlib.sha256(body).hexdigest()
    headers = sorted([("host", host), ("x-amz-date", now), ("x-amz-content-sha256", digest), *more])
    names = ";".join(name for name, _ in headers)
    lines = "".join(f"{name}:{value}\n" for name, value in headers)
    request = hashlib.sha256("\n".join([method, path, query, lines, names, digest]).encode())
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    key = b"AWS4secret"
    for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{request.hexdigest()}"]:
        key = hmac.digest(key, part.encode(), "sha256")
    proof = f"AWS4-HMAC-SHA256 Credential=tests/{scope},SignedHeaders={names},Signature={key.hex()}"
    connection = http.client.HTTPConnection(host)
    connection.request(method, f"{path}?{query}", body, dict(headers, authorization=proof))
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def create_locked(endpoint):
    answer = s3(endpoint, "PUT", "/locked", more=[("x-amz-bucket-object-lock-enabled", "true")])
    assert answer[0] == 200, answer
    rule = (
        b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
        b"<DefaultRetention><Mode>COMPLIANCE</Mode><Days>14</Days></DefaultRetention>"
        b"</Rule></ObjectLockConfiguration>"
    )
    checksum = base64.b64encode(hashlib.md5(rule).digest()).decode()
    answer = s3(endpoint, "PUT", "/locked", "object-lock=", rule, [("content-md5", checksum)])
    assert answer[0] == 200, answer


def fail_to_delete(endpoint):
    _, listing = s3(endpoint, "GET", "/locked", "versions=")
    versions = re.findall(r"<Key>(.*?)</Key>.*?<VersionId>(.*?)</VersionId>", listing)
    assert versions, listing
    for key, version in versions:
        status, text = s3(endpoint, "DELETE", f"/locked/{key}", f"versionId={version}")
        assert status >= 400 and "object lock" in text.lower(), (key, status, text)


class Tokens(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        form = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        fields = urllib.parse.parse_qs(form or urllib.parse.urlsplit(self.path).query)
        status = 403
        body = b"<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>"
        if fields["WebIdentityToken"] == ["valid-token"]:
            status = 200
            body = (
                b"<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
                b"<AccessKeyId>tests</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>"
                b"<SessionToken></SessionToken><Expiration>2099-01-01T00:00:00Z</Expiration>"
                b"</Credentials></AssumeRoleWithWebIdentityResult>"
                b"</AssumeRoleWithWebIdentityResponse>"
            )
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def serve_tokens(address, certificate, key):
    host, port = address.split(":")
    server = http.server.HTTPServer((host, int(port)), Tokens)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    print("listening", file=sys.stderr, flush=True)
    server.serve_forever()


ACTIONS: dict[str, Callable[..., None]] = {
    "create-locked": create_locked,
    "fail-to-delete": fail_to_delete,
    "serve-tokens": serve_tokens,
}
ACTIONS[sys.argv[1]](*sys.argv[2:])
