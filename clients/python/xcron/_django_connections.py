"""Closes Django's database connections around a job, as Django does around a request. It never imports Django."""

import sys
from collections.abc import Awaitable
from typing import Any

from ._error_reporting import _log


def _django_db() -> Any:
    """Returns the module `django.db`, or None unless the program has loaded and configured it."""
    db, settings = sys.modules.get("django.db"), getattr(sys.modules.get("django.conf"), "settings", None)
    return db if hasattr(db, "close_old_connections") and getattr(settings, "configured", False) else None


def _close_connections(*, only_stale: bool = True) -> None:
    """Affects the connections of the calling thread. An error must not fail a job that has done its work."""
    if (db := _django_db()) is not None:
        try:
            (db.close_old_connections if only_stale else db.connections.close_all)()
        except Exception:
            _log.exception("Django's database connections could not be closed")


async def _await_with_connections(awaitable: Awaitable[object]) -> object:
    """
    Gives `sync_to_async` a thread for this attempt, like `ASGIHandler` in django/core/handlers/asgi.py. By default all
    jobs would share one thread, and so one job would close the connection that another is using.
    """
    if _django_db() is None or (asgiref := sys.modules.get("asgiref.sync")) is None:
        return await awaitable
    async with asgiref.ThreadSensitiveContext():
        try:
            return await awaitable
        finally:
            await asgiref.sync_to_async(_close_connections)(only_stale=False)  # The thread ends with the attempt.
