"""Converts durations. Strings have the syntax of src/lib/text/duration.ts."""

import math
import re
from datetime import timedelta
from typing import SupportsFloat

from ._types import Duration

_UNIT_SECONDS = {
    "ms|milliseconds?": 0.001,
    "s|secs?|seconds?": 1,
    "m|mins?|minutes?": 60,
    "h|hrs?|hours?": 3600,
    "d|days?": 86400,
    "w|weeks?": 604800,
}
_TERM = re.compile(rf"([0-9]+(?:\.[0-9]+)?) ?({'|'.join(_UNIT_SECONDS)})(?![a-zA-Z]) ?")
_CHARS_MAX = 40


def _to_seconds(duration: Duration, name: str = "the duration") -> float:
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if isinstance(duration, str) and 0 < len(duration) <= _CHARS_MAX and not _TERM.sub("", duration):
        return sum(
            float(number) * seconds
            for number, unit in _TERM.findall(duration)
            for names, seconds in _UNIT_SECONDS.items()
            if re.fullmatch(names, unit)
        )
    if isinstance(duration, SupportsFloat) and not math.isnan(duration):
        return float(duration)
    error = ValueError if isinstance(duration, (str, float)) else TypeError
    raise error(f'{name} must be seconds, a timedelta or a duration such as "30s", not {duration!r}')


def _format_duration(duration: Duration, name: str = "the duration") -> str:
    """A string is left for the node to validate."""
    if isinstance(duration, str):
        return duration
    if math.isinf(seconds := _to_seconds(duration, name)):
        raise ValueError(f"{name} must be finite")
    return f"{round(seconds * 1000)}ms"
