"""Reports a handler's error to the log and to the node."""

import logging
import math
import traceback
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ._errors import NonRetryableError, PayloadRejectedError, RetryAfterError, SnoozeError
from ._run import Run

_log = logging.getLogger("xcron")

# The limits of an error in a poll request.
_TEXT_MAX = 1000
_CAUSES_MAX = 8
_STACK_BYTES_MAX = 4096
_RETRY_AFTER_MAX_SECONDS = 2**32


def _log_error(error: BaseException, run: Run | None) -> None:
    if run is None:
        _log.warning("%s", error)
    elif isinstance(error, PayloadRejectedError):
        _log.warning("run %s needs another version of the worker: %s", run.id, error)
    elif run._is_worker_stopping:
        _log.warning("run %s ended with %r, because its worker is stopping", run.id, error)
    else:
        _log.error("run %s failed in attempt %d of %s", run.id, run.attempt, run.job or run.path, exc_info=error)


def _error_result(error: BaseException) -> dict[str, Any]:
    result: dict[str, Any] = {"status": 422 if isinstance(error, NonRetryableError) else 500}
    if isinstance(error, RetryAfterError):
        delay = min(error.delay, _RETRY_AFTER_MAX_SECONDS)
        result = {"status": 503, "retry_after_ms": max(1, math.ceil(delay * 1000))}
    if isinstance(error, (SnoozeError, PayloadRejectedError)):
        result["deferred"] = True
    texts: list[str] = []
    stacks = []
    for cause in _list_causes(error, []):
        text = type(cause).__name__
        with suppress(Exception):  # A broken __str__ must not cost the slot.
            text = str(cause) if isinstance(cause, (NonRetryableError, RetryAfterError)) else f"{text}: {cause}"
        # The innermost frame comes first, so that truncation keeps it.
        stacks += [f"Caused by: {text}" if texts else text, "".join(traceback.format_tb(cause.__traceback__)[::-1])]
        texts.append(text)
    thrown = {"type": type(error).__name__[:100], "stack": _join_within(stacks, "\n", _STACK_BYTES_MAX)}
    if path := vars(error).get("_xcron_error_type"):  # The Django backend sets it, and returns both fields as they are.
        thrown = {"type": path, "stack": _format_traceback(error)}
    return {**result, "text": _join_within(texts, ": ", _TEXT_MAX), "error": thrown}


def _format_traceback(error: BaseException) -> str:
    """Has Python's order, and omits whole entries from the start to fit."""
    entries = traceback.format_exception(error)
    kept = [_join_within([entry.rstrip("\n")], "", _TEXT_MAX) for entry in entries]
    while len("\n".join(kept).encode()) > _STACK_BYTES_MAX:
        kept[:2] = ["[truncated]"]
    return "\n".join(kept)


def _list_causes(error: BaseException, found: list[BaseException]) -> list[BaseException]:
    """Lists an error, the members of an exception group and their causes, depth first."""
    found.append(error)
    members = error.exceptions[:_CAUSES_MAX] if isinstance(error, BaseExceptionGroup) else ()
    for cause in (*members, error.__cause__ if error.__suppress_context__ else error.__context__):
        if cause is not None and len(found) < _CAUSES_MAX and all(cause is not one for one in found):
            _list_causes(cause, found)
    return found


def _join_within(parts: Sequence[str], separator: str, bytes_max: int) -> str:
    """Gives each part an equal share. The mark lets the node redact a secret that was cut."""
    share, mark = bytes_max // len(parts) - len(separator), b"[truncated]"
    encoded = [part.encode(errors="replace") for part in parts]
    shortened = [part if len(part) <= share else part[: share - len(mark)] + mark for part in encoded]
    return separator.join(part.decode(errors="ignore") for part in shortened)
