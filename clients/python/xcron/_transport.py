"""Node addresses, request headers and single HTTP requests."""

import json
import os
import re
import time
from base64 import b64encode
from collections.abc import Mapping, Sequence
from contextlib import suppress
from enum import Enum
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import unquote, urlsplit

from ._encoding import _parse_times
from ._errors import XcronError
from ._pool import _release


def _parse_nodes(url: str | Sequence[str] | None) -> Sequence[str]:
    known = (os.environ.get("XCRON_URL"), os.environ.get("XCRON_SERVER"), "http://127.0.0.1:8000")
    given = next(one for one in (url, *known) if one)
    nodes = [one.strip().rstrip("/") for one in (given.split(",") if isinstance(given, str) else given)]
    for node in nodes or [""]:
        if re.match("https?://[^/]", node, re.IGNORECASE) is None:
            raise ValueError(f"{node!r} is not the URL of a node: write http://127.0.0.1:8000, for example")
    return nodes


def _parse_proxy(proxy: str | None) -> str | None:
    """Accepts the values of HTTPS_PROXY, which may be empty or lack the scheme. The error omits a possible password."""
    if not (proxy := (proxy or "").strip()):
        return None
    parts = urlsplit(proxy if "://" in proxy else f"http://{proxy}")
    with suppress(ValueError):  # The port is not a number.
        if parts.scheme == "http" and parts.hostname and parts.port != 0:
            return parts.geturl()
    raise ValueError("proxy is not the URL of an HTTP proxy: write http://proxy.example:3128, for example")


class _Default(Enum):
    """The default of an option whose None has a meaning of its own."""

    ENVIRONMENT = "environment"


def _resolve_namespace(namespace: str | None | _Default) -> str | None:
    if namespace is not _Default.ENVIRONMENT:
        return namespace
    namespace = os.environ.get("XCRON_NAMESPACE") or None
    _path_prefix(namespace, source="XCRON_NAMESPACE=")
    return namespace


def _path_prefix(namespace: str | None, source: str = "") -> str:
    if namespace is None:
        return "/v1"
    if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}", namespace) is None:
        raise ValueError(
            f"{source}{namespace!r} is not a namespace: write up to 64 letters, digits, dots, hyphens and underscores"
        )
    return f"/v1/namespaces/{namespace}"


def _authorization(token: str | None) -> Mapping[str, str]:
    return {} if token is None else {"authorization": f"Bearer {token}"}


def _request_id() -> str:
    """Returns a unique id that starts with the time, because a node stores ordered ids with fewer page writes."""
    return f"{time.time_ns() // 1_000_000:012x}{os.urandom(10).hex()}"


def _idempotency() -> Mapping[str, str]:
    """Returns a new idempotency key header. A duplicate request with the same key has no effect."""
    return {"idempotency-key": _request_id()}


def _connection(node: str, proxy: str | None, timeout: float) -> HTTPConnection:
    parts = urlsplit(node)
    kind = HTTPSConnection if parts.scheme == "https" else HTTPConnection
    if proxy is None:
        return kind(parts.netloc, timeout=timeout)
    via = urlsplit(proxy)
    connection = kind(via.hostname or "", via.port or 80, timeout=timeout)
    login = b64encode(unquote(f"{via.username}:{via.password or ''}").encode()).decode()
    connection.set_tunnel(parts.netloc, headers={"proxy-authorization": f"Basic {login}"} if via.username else {})
    return connection


def _connect(node: str, proxy: str | None, timeout: float) -> HTTPConnection:
    connection = _connection(node, proxy, timeout)
    try:
        connection.connect()  # This sets TCP_NODELAY.
    except (OSError, HTTPException) as error:
        connection.close()
        via = "" if proxy is None else f" through the proxy {connection.host}:{connection.port}"
        raise XcronError(f"no xcron node is reachable at {node}{via}: {error}", was_sent=False) from error
    return connection


def _send_once(
    connection: HTTPConnection,
    node: str,
    proxy: str | None,
    timeout: float,
    method: str,
    path: str,
    content: bytes | None,
    headers: Mapping[str, str],
) -> tuple[Any, Mapping[str, str]]:
    """Takes over the connection, and returns it to the pool only after a complete response."""
    is_reusable = False
    try:
        # http.client would write the head and the body separately, but the fast path of a node needs them in one read.
        parts: list[bytes] = []
        connection.send = parts.append  # type: ignore[assignment, method-assign]
        connection.request(method, urlsplit(node).path + path, content, headers)
        del connection.send
        connection.sock.settimeout(timeout)
        connection.sock.sendall(b"".join(parts))
        with connection.getresponse() as response:
            text = response.read()
        is_reusable = connection.sock is not None
    except (OSError, HTTPException) as error:
        raise XcronError(f"the node at {node} did not respond: {error}") from error
    finally:
        if is_reusable:
            _release((node, proxy), connection)
        else:
            connection.close()
    if response.status >= 300:
        raise _parse_error(response.status, text, node)
    try:
        return _parse_times(json.loads(text)), {name.lower(): value for name, value in response.headers.items()}
    except ValueError:
        raise _parse_error(response.status, text, node) from None


def _parse_error(status: int, text: bytes, node: str) -> XcronError:
    # A node or a proxy can respond with 408 although the request was executed, so it counts as a lost response.
    if status == 408:
        return XcronError(f"the request to {node} timed out (status 408)")
    try:
        problem = json.loads(text)
        return XcronError(problem["detail"], {**problem, "status": status})
    except ValueError, TypeError, KeyError:
        if status in (502, 503, 504):
            cause = "no node responded in time" if status == 504 else "no node is reachable"
            return XcronError(f"{node} responded with {status}: {cause} behind this proxy", {"status": status})
        return XcronError(f"the server at {node} (status {status}) is not an xcron node", {"status": status})
