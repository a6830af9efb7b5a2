"""Verifies the signature of an HTTP callback."""

import base64
import hmac
import time
from collections.abc import Iterable, Sequence
from typing import Protocol

from ._errors import CallbackRefused
from ._run import Run, _parse_run


class HeaderItems(Protocol):
    """The headers of your framework: `request.headers` of http.server, Flask, Django, FastAPI …"""

    def items(self) -> Iterable[tuple[str, str]]: ...


def verify(headers: HeaderItems, body: bytes, secret: str | Sequence[str], *, tolerance: float = 300) -> Run:
    """
    Verifies and parses an HTTP callback. Raises CallbackRefused unless it is signed with the secret. `body` is the raw,
    unparsed request body. Pass several secrets during a secret rotation.
    """
    given = {name.lower(): value for name, value in headers.items()}
    keys = [_decode_secret(one) for one in ([secret] if isinstance(secret, str) else secret)]
    sent_at = given.get("webhook-timestamp", "")
    signed = f"{given.get('webhook-id', '')}.{sent_at}.".encode() + body
    signatures = given.get("webhook-signature", "").encode().split()
    expected = [b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256")) for key in keys]
    if not any(hmac.compare_digest(one, right) for one in signatures for right in expected):
        raise CallbackRefused("the signature does not match this request and secret")
    # The age is checked after the signature, because an unsigned timestamp proves nothing.
    if not sent_at.isdecimal() or abs(time.time() - int(sent_at)) > tolerance:
        raise CallbackRefused(
            f"the callback was sent more than {tolerance:g} s ago or in the future: check for clock skew"
        )
    return _parse_run(given, body, "")


def _decode_secret(secret: str) -> bytes:
    """Decodes a base64 secret, with or without the prefix `whsec_`."""
    text = secret.strip().removeprefix("whsec_").rstrip("=").replace("-", "+").replace("_", "/")
    try:
        key = base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
    except ValueError:
        key = b""
    if not key:
        raise ValueError("the secret must be base64, with or without the prefix whsec_")
    return key
