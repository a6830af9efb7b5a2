"""Converts what a handler returns to the outcome of its attempt."""

import json
from dataclasses import is_dataclass
from typing import Any

from ._errors import NonRetryableError, RetryAfterError, XcronError
from ._payload import _is_model, _to_json

_RESULT_BYTES_MAX = 16 * 1024
# A node reports a success whose text starts with this as `result_error`.
_RESULT_ERROR_PREFIX = "the result was not stored: "
_TEXT_CHARS_MAX = 1000
_RETRYABLE_STATUSES = (408, 425, 429)
_FOREIGN_DELAY_MAX_SECONDS = 86_400


def _reject_failed_response(returned: Any) -> Any:
    """
    Raises for a failed HTTP response, as of requests, HTTPX, aiohttp or Django. It may come from another service, so
    its status is not passed on: a 410 would pause the schedule.
    """
    is_response = any(kind.__name__.endswith("Response") for kind in type(returned).__mro__)
    if not is_response or is_dataclass(returned) or _is_model(returned):
        return returned
    status = getattr(returned, "status_code", None) or getattr(returned, "status", None)
    if not isinstance(status, int) or status < 300 or not hasattr(returned, "headers"):
        return returned
    message = f"the handler returned a response with status {status}"
    if status < 500 and status not in _RETRYABLE_STATUSES:
        raise NonRetryableError(message)
    if (seconds := str(returned.headers.get("Retry-After"))).isdecimal():
        raise RetryAfterError(min(int(seconds), _FOREIGN_DELAY_MAX_SECONDS), message)
    raise RuntimeError(message)


def _encode_result(returned: object) -> dict[str, Any]:
    """A result that cannot be stored does not fail the job, because a retry would repeat its effects."""
    if returned is None:
        return {"status": 204}
    try:
        output = json.dumps(returned, ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_to_json)
        if len(output.encode()) > _RESULT_BYTES_MAX:
            raise ValueError(f"it has more than {_RESULT_BYTES_MAX} bytes")
    except Exception as error:
        return {"status": 200, "text": f"{_RESULT_ERROR_PREFIX}{error}"[:_TEXT_CHARS_MAX]}
    return {"status": 200, "output": output}


def _result_not_stored(job_id: str, cause: str) -> XcronError:
    return XcronError(f"the job {job_id} succeeded, but {cause}", {"code": "result_not_stored", "task_id": job_id})
