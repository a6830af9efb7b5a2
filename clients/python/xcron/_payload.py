"""Converts job payloads and results to JSON, and validates payloads against type annotations."""

from __future__ import annotations

import inspect
import json
import types
import typing
import uuid
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import MISSING, fields, is_dataclass
from datetime import date, datetime
from enum import Enum, EnumMeta
from functools import partial
from typing import Any, Literal, Union

from ._encoding import _parse_time


def _copy_payload(payload: object) -> Any:
    return json.loads(json.dumps(payload, allow_nan=False, default=partial(_to_json, is_payload=True)))


def _to_json(value: Any, *, is_payload: bool = False) -> object:
    if hasattr(value, "model_dump_json"):
        text = value.model_dump_json(by_alias=True, round_trip=is_payload)
        # Pydantic would replace a SecretStr with asterisks, for example.
        if is_payload and value.model_validate_json(text).model_dump() != value.model_dump():
            raise ValueError(f"this {type(value).__name__} changes in a round trip through JSON")
        return json.loads(text)
    if is_dataclass(value):
        return {one.name: getattr(value, one.name) for one in fields(value) if one.init}
    if isinstance(value, date):
        return value.isoformat().replace("+00:00", "Z")
    if isinstance(value, (Enum, uuid.UUID)):
        return value.value if isinstance(value, Enum) else str(value)
    raise TypeError(f"JSON cannot represent a {type(value).__name__}")


def _parse_payload(hint: Any, value: Any, path: str = "data") -> Any:
    """Converts parsed JSON to the annotated type. Ignores unknown fields, which a newer producer may send."""
    hint = getattr(hint, "__supertype__", hint)  # Unwraps a NewType.
    kind, args = typing.get_origin(hint) or hint, typing.get_args(hint)
    if hasattr(kind, "model_validate_json"):
        return kind.model_validate_json(json.dumps(value))
    if kind in (Any, object) or (kind is Literal and value in args):
        return value
    if kind in (Union, getattr(types, "UnionType", Union)):
        for option in sorted(args, key=lambda one: one is not type(value)):  # An exact match needs no conversion.
            with suppress(TypeError, ValueError):
                return _parse_payload(option, value, path)
    elif isinstance(value, list) and kind in (list, Sequence):
        return [_parse_payload(args[0] if args else Any, one, f"{path}/{at}") for at, one in enumerate(value)]
    elif isinstance(value, dict) and kind in (dict, Mapping) and args[:1] in ((), (str,), (Any,)):
        return {name: _parse_payload(args[1] if args else Any, one, f"{path}/{name}") for name, one in value.items()}
    elif isinstance(value, dict) and is_dataclass(kind):
        hints = typing.get_type_hints(kind)
        for one in fields(kind):
            if one.init and one.name not in value and one.default is MISSING and one.default_factory is MISSING:
                raise ValueError(f"{path}/{one.name}: is missing")
        names = [one.name for one in fields(kind) if one.init and one.name in value]
        return hint(**{name: _parse_payload(hints[name], value[name], f"{path}/{name}") for name in names})
    elif isinstance(value, dict) and hasattr(kind, "__total__"):  # A TypedDict.
        hints = typing.get_type_hints(kind)
        # With postponed annotations, __required_keys__ also has the keys that are NotRequired.
        for name in kind.__required_keys__ - value.keys():
            if "NotRequired" not in str(kind.__annotations__[name]):
                raise ValueError(f"{path}/{name}: is missing")
        return {name: _parse_payload(hints.get(name, Any), one, f"{path}/{name}") for name, one in value.items()}
    elif isinstance(value, str) and kind in (datetime, date, uuid.UUID):
        return _parse_time(value) if kind is datetime else date.fromisoformat(value) if kind is date else hint(value)
    elif isinstance(kind, EnumMeta):
        return hint(value)
    elif type(value) is hint or (hint is float and type(value) is int):
        return value
    raise ValueError(f"{path}: cannot convert this {type(value).__name__} to {inspect.formatannotation(hint)}")
