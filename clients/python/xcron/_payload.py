"""Converts job payloads and results to JSON, and validates payloads against type annotations."""

import inspect
import json
import math
import typing
import uuid
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import MISSING, fields, is_dataclass
from datetime import date, datetime
from enum import Enum, EnumType
from functools import lru_cache
from typing import Any, Literal, Union, cast

_field_hints: Callable[[Any], dict[Any, Any]] = lru_cache(maxsize=1024)(typing.get_type_hints)


@contextmanager
def _naming(path: str) -> Iterator[None]:
    try:
        yield
    except (TypeError, ValueError) as error:
        raise ValueError(f"{path}: {error}") from error


def _encode_payload(value: Any, path: str = "data", *, omits_unset: bool = False) -> Any:
    """Converts a payload to parsed JSON. `omits_unset` leaves out the defaults that a worker's model restores."""
    if value is None or type(value) in (str, int, bool) or (type(value) is float and math.isfinite(value)):
        return value
    if isinstance(value, (list, tuple)):
        return [_encode_payload(one, f"{path}/{at}", omits_unset=omits_unset) for at, one in enumerate(value)]
    with _naming(path):
        if _is_model(value):
            exclude = _unset_defaults(value) if omits_unset else None
            return json.loads(value.model_dump_json(by_alias=True, round_trip=True, exclude=exclude or None))
        if not isinstance(value, dict) and not is_dataclass(value):
            return json.loads(json.dumps(value, allow_nan=False, default=_to_json))
        members = value if isinstance(value, dict) else cast("dict[str, Any]", _to_json(value))
        if not all(type(name) is str for name in members):
            names = json.loads(json.dumps(dict.fromkeys(members), allow_nan=False))
            if len(names) < len(members):
                raise ValueError("has keys that are equal as strings")
            members = dict(zip(names, members.values(), strict=True))
    return {name: _encode_payload(one, f"{path}/{name}", omits_unset=omits_unset) for name, one in members.items()}


def _to_json(value: Any) -> object:
    if _is_model(value):
        return json.loads(value.model_dump_json(by_alias=True))
    if is_dataclass(value):
        return {one.name: getattr(value, one.name) for one in fields(value) if one.init}
    if isinstance(value, date):
        return value.isoformat().replace("+00:00", "Z")
    if isinstance(value, (Enum, uuid.UUID)):
        return value.value if isinstance(value, Enum) else str(value)
    raise TypeError(f"JSON cannot represent a {type(value).__name__}")


def _is_model(value: object) -> bool:
    return hasattr(value, "model_dump_json")


def _members(value: Any) -> dict[Any, Any] | None:
    """Returns the fields or items of a value, or None if it is not a container."""
    if _is_model(value):
        return {name: getattr(value, name, None) for name in type(value).model_fields} | (value.model_extra or {})
    if is_dataclass(value):
        return {one.name: getattr(value, one.name, None) for one in fields(value) if one.init or one.compare}
    if isinstance(value, (list, tuple, deque)):
        return dict(enumerate(value))
    return dict(value) if isinstance(value, Mapping) else None


def _unset_defaults(value: Any) -> dict[Any, Any]:
    """Returns Pydantic's `exclude` for the fields that were never set, so that `exclude_unset` works in the handler."""
    if getattr(value, "__pydantic_root_model__", False):
        return _unset_defaults(value.root)
    declared = type(value).model_fields if _is_model(value) else {}
    excluded: dict[Any, Any] = {}
    for name, one in (_members(value) or {}).items():
        if name in declared and name not in value.model_fields_set:
            field = declared[name]
            # Another factory may return a new ID each time, and a Literal may select the class in a union.
            default = field.default_factory() if field.default_factory in (list, dict, set) else field.default
            if typing.get_origin(field.annotation) is not Literal and (one == default) is True:
                excluded[name] = True
                continue
        hint = declared[name].annotation if name in declared else None
        is_untyped = hint in (Any, dict, list) or Any in typing.get_args(hint)  # It gets a model as a complete dict.
        if not is_untyped and (nested := _unset_defaults(one)):
            excluded[name] = nested
    return excluded


def _rank(option: Any, value: object) -> tuple[bool, int, int]:
    """Orders the types of a union: an exact match, then the fewest dropped fields, then the fewest added ones."""
    if isinstance(value, dict) and hasattr(option, "model_fields"):
        names = {one.serialization_alias or name for name, one in option.model_fields.items()}
    elif isinstance(value, dict) and is_dataclass(option):
        names = {one.name for one in fields(option) if one.init}
    elif isinstance(value, dict) and hasattr(option, "__total__"):
        names = set(option.__annotations__)
    else:
        return option is not type(value), 0, option is datetime  # A datetime would also accept a date.
    return True, len(value.keys() - names), len(names - value.keys())


def _parse_payload(hint: Any, value: Any, path: str = "data") -> Any:
    """Converts parsed JSON to the annotated type. Ignores unknown fields, which a newer producer may send."""
    hint = getattr(hint, "__supertype__", hint)  # Unwraps a NewType.
    kind, args = typing.get_origin(hint) or hint, typing.get_args(hint)
    if hasattr(kind, "model_validate_json"):
        with _naming(path):
            return kind.model_validate_json(json.dumps(value))
    if kind is Literal and (members := [one for one in args if isinstance(one, Enum) and one.value == value]):
        return members[0]
    if kind in (Any, object) or (kind is Literal and value in args):
        return value
    if kind is Union:
        for option in sorted(args, key=lambda one: _rank(one, value)):
            with suppress(TypeError, ValueError):
                return _parse_payload(option, value, path)
    elif isinstance(value, list) and kind in (list, Sequence):
        return [_parse_payload(args[0] if args else Any, one, f"{path}/{at}") for at, one in enumerate(value)]
    elif isinstance(value, dict) and kind in (dict, Mapping) and args[:1] in ((), (str,), (Any,)):
        return {name: _parse_payload(args[1] if args else Any, one, f"{path}/{name}") for name, one in value.items()}
    elif isinstance(value, dict) and is_dataclass(kind):
        hints = _field_hints(kind)
        for one in fields(kind):
            if one.init and one.name not in value and one.default is MISSING and one.default_factory is MISSING:
                raise ValueError(f"{path}/{one.name}: is missing")
        names = [one.name for one in fields(kind) if one.init and one.name in value]
        return hint(**{name: _parse_payload(hints[name], value[name], f"{path}/{name}") for name in names})
    elif isinstance(value, dict) and hasattr(kind, "__total__"):  # A TypedDict.
        hints = _field_hints(kind)
        # With postponed annotations, __required_keys__ also has the keys that are NotRequired.
        for name in kind.__required_keys__ - value.keys():
            if "NotRequired" not in str(kind.__annotations__[name]):
                raise ValueError(f"{path}/{name}: is missing")
        return {name: _parse_payload(hints.get(name, Any), one, f"{path}/{name}") for name, one in value.items()}
    elif isinstance(value, str) and kind in (datetime, date, uuid.UUID):
        with _naming(path):
            return hint(value) if kind is uuid.UUID else kind.fromisoformat(value)
    elif isinstance(kind, EnumType):
        with _naming(path):
            return hint(value)
    elif type(value) is hint or (hint is float and type(value) is int):
        return value
    raise ValueError(f"{path}: cannot convert this {type(value).__name__} to {inspect.formatannotation(hint)}")
