"""Converts request bodies, timestamps and IDs to and from the formats of the API."""

import json
from datetime import UTC, datetime
from numbers import Integral
from typing import Any
from uuid import UUID

from ._errors import XcronError


def _encode_json(body: object, *, compact: bool = False) -> bytes:
    """A node stores a body as it is sent, so `put` would change every existing task if spaces were always omitted."""
    spacing = (",", ":") if compact else None
    return json.dumps(body, ensure_ascii=False, allow_nan=False, separators=spacing, default=_encode_datetime).encode()


def _encode_datetime(value: object) -> str:
    """Serializes a datetime, for which JSON has no type."""
    if not isinstance(value, datetime):
        raise TypeError(f"{value!r} is not JSON serializable")
    if value.tzinfo is None:
        remedy = "add .astimezone() if it is local time, or .replace(tzinfo=timezone.utc) if it is UTC"
        # Use the status that a node would return, because callers forward it.
        problem = {"code": "validation_failed", "status": 400}
        raise XcronError(f"{value} has no time zone: {remedy}", problem, was_sent=False)
    return value.astimezone(UTC).isoformat(timespec="milliseconds")


def _parse_times(value: Any) -> Any:
    """Converts the timestamps in a response to datetimes. User data, such as a body or a rule, stays as is."""
    if isinstance(value, list):
        return [_parse_times(one) for one in value]
    if not isinstance(value, dict):
        return value
    return {
        name: one
        if name in ("body", "headers", "result", "success_if")
        else datetime.fromisoformat(one)
        if isinstance(one, str) and (name in ("at", "next", "through") or name.endswith("_at"))
        else _parse_times(one)
        for name, one in value.items()
    }


def _format_id(option: str, value: object) -> str:
    """Rejects other types, because their `str` need not identify them."""
    if isinstance(value, str):
        return value
    if isinstance(value, (Integral, UUID)) and not isinstance(value, bool):
        return str(value)
    detail = f"{option} must be a string, an integer or a UUID, not a {type(value).__name__}"
    raise XcronError(detail, {"code": "validation_failed", "status": 400}, was_sent=False)
