"""The idle connections of the process. All clients share them, so a client holds no socket and can be pickled."""

import atexit
import os
import time
from http.client import HTTPConnection
from ssl import SSLWantReadError

# An idle connection is reused only within this time.
_IDLE_SECONDS_MAX = 20  # By default, a node closes an idle connection after 75 s.
_idle_max = 32

# The process id, route (node and proxy) and release time of each connection, oldest first. Popping one acquires it.
# That is atomic, so there is no lock that a forked child or a signal handler could find held.
_idle: dict[HTTPConnection, tuple[int, tuple[str, str | None], float]] = {}


def _acquire(route: tuple[str, str | None]) -> HTTPConnection | None:
    """Returns the most recently used connection on this route that is still open."""
    for connection, (pid, its_route, released_at) in reversed(_idle.copy().items()):
        # A server that forks in C, such as uWSGI, may not run the fork handlers.
        is_usable = pid == os.getpid() and time.monotonic() - released_at < _IDLE_SECONDS_MAX
        if (its_route == route or not is_usable) and _idle.pop(connection, None) is not None:
            if is_usable and _is_open(connection):
                return connection
            connection.close()
    return None


def _is_open(connection: HTTPConnection) -> bool:
    try:
        connection.sock.settimeout(0)
        connection.sock.recv(1)  # A server sends nothing on an idle connection unless it is closing it.
    except OSError as error:
        return isinstance(error, (BlockingIOError, SSLWantReadError))
    return False


def _release(route: tuple[str, str | None], connection: HTTPConnection) -> None:
    _idle[connection] = (os.getpid(), route, time.monotonic())
    _trim(_idle_max)


def _trim(count: int) -> None:
    """Closes all but the newest connections. This sends nothing on a socket that another process still has open."""
    for connection in list(reversed(_idle.copy()))[count:]:
        if _idle.pop(connection, None) is not None:
            connection.close()


@atexit.register
def _close_at_exit() -> None:
    global _idle_max
    _idle_max = 0  # A later exit handler may still send a request.
    _trim(0)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: _trim(0))
