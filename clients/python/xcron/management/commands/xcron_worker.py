"""The command `manage.py xcron_worker`."""

import time
from contextlib import suppress
from importlib import import_module
from threading import Thread
from typing import Any

from django import VERSION
from django.core.management import BaseCommand, CommandError

from ..._signals import _handle_sigterm
from ..._worker import Receiver
from ...django import XcronBackend, signals


class Command(BaseCommand):
    help = "Runs the tasks of an xcron backend until SIGTERM or Ctrl-C."

    def add_arguments(self, parser: Any) -> None:
        parser.add_argument("--backend", default="default", help="the entry of TASKS")
        parser.add_argument("--queue", action="append", help="a queue to serve (default: all); can be repeated")
        parser.add_argument("--concurrency", type=int, default=1, help="the number of slots per queue (default: 1)")
        parser.add_argument("--stop-timeout", type=float, help="the seconds to wait for running tasks after SIGTERM")
        parser.add_argument("--no-sync", action="store_true", help="do not register the schedules")

    def handle(self, **options: Any) -> None:
        """
        Prints a line for each attempt, unless `--verbosity` is 0. SIGTERM or Ctrl-C waits for the running tasks, and a
        further Ctrl-C fails their attempts after two seconds.
        """
        task_backends = import_module("django.tasks" if VERSION >= (6, 0) else "django_tasks").task_backends
        if not isinstance(backend := task_backends[options["backend"]], XcronBackend):
            raise CommandError(f"the BACKEND of TASKS[{options['backend']!r}] is not xcron.django.XcronBackend")
        apps = [backend.app(name) for name in sorted(set(options["queue"] or backend._list_queues()))]
        workers = [app.worker(concurrency=options["concurrency"], sync=not options["no_sync"]) for app in apps]
        self.stdout.write(f"Serving {', '.join(app.name for app in apps)} with the tasks {', '.join(apps[0]._jobs)}")
        if options["verbosity"] > 0:
            signals.task_finished.connect(self._print_attempt)
        sigterms: list[bool] = []
        with _handle_sigterm(lambda: sigterms.append(True)), suppress(KeyboardInterrupt):
            try:
                for worker in workers:
                    worker.start()
                while not sigterms:
                    time.sleep(0.1)
            finally:
                try:
                    _stop_all(workers, options["stop_timeout"])
                except KeyboardInterrupt:  # It ends the wait, but the node must still learn about the running tasks.
                    _stop_all(workers, 0)
                signals.task_finished.disconnect(self._print_attempt)

    def _print_attempt(self, task_result: Any, **_: object) -> None:
        seconds = (task_result.finished_at - task_result.last_attempted_at).total_seconds()
        attempt = f"{task_result.task.module_path} id={task_result.id} attempt={task_result.attempts}"
        self.stdout.write(f"{attempt} {task_result.status} in {seconds:.3f} s")
        self.stdout.flush()


def _stop_all(workers: list[Receiver], timeout: float | None) -> None:
    """All queues stop at once, so that none takes new jobs while another one waits."""
    stops = [Thread(target=worker.stop, args=[timeout], kwargs={"exiting": True}, daemon=True) for worker in workers]
    for stop in stops:
        stop.start()
    for stop in stops:
        stop.join()
