"""An object store that verifies AWS Signature Version 4 as S3 does: over the path as it arrived, and over the body.

It shares no code with the SDK that signs the requests.
"""

import hashlib
import hmac
import re

SECRET = "the-secret-access-key"
AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=[^/]+/(\S+), SignedHeaders=(\S+), Signature=(\w+)")
objects = {}


def header(environ, name):
    key = name.upper().replace("-", "_")
    return environ.get("HTTP_" + key, environ.get(key, ""))


def is_signed(environ, path, body):
    match = AUTHORIZATION.fullmatch(header(environ, "authorization"))
    if not match:
        return False
    scope, names, signature = match.groups()
    headers = "".join(f"{name}:{header(environ, name)}\n" for name in names.split(";"))
    request = [environ["REQUEST_METHOD"], path, environ["QUERY_STRING"], headers, names, hashlib.sha256(body).hexdigest()]
    digest = hashlib.sha256("\n".join(request).encode()).hexdigest()
    key = b"AWS4" + SECRET.encode()
    for part in [*scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", header(environ, "x-amz-date"), scope, digest])]:
        key = hmac.digest(key, part.encode(), "sha256")
    return hmac.compare_digest(key.hex(), signature)


def application(environ, start_response):
    path = environ["RAW_URI"].partition("?")[0]
    body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    status, answer = "200 OK", b""
    if not is_signed(environ, path, body):
        status, answer = "403 Forbidden", b"<Error><Code>SignatureDoesNotMatch</Code></Error>"
    elif environ["REQUEST_METHOD"] == "PUT":
        objects[path] = body
    else:
        answer = objects[path]
    start_response(status, [("Content-Length", str(len(answer)))])
    return [answer]
