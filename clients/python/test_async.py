"""Tests the awaitable calls against the node at XCRON_URL."""

import asyncio
import gc
import threading
import unittest
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

import xcron
from test_jobs import AppTestCase, echo
from test_results import count_polls
from test_xcron import TOKEN, URL, until


class AwaitableCalls(AppTestCase):
    def test_each_call_has_the_outcome_of_its_blocking_form(self) -> None:
        job = self.app.job(echo)
        self.start(self.app)

        async def main() -> None:
            first = await job.aenqueue("now")
            self.assertEqual([await first.aresult(), await first.aresult(0)], ["now", "now"])
            later = await job.aschedule("later", key="a", delay="1h")
            for timeout in (0, 1):
                with self.assertRaises(TimeoutError):
                    await later.aresult(timeout)
            self.assertEqual([await job.acancel("a"), await job.acancel("a")], [True, False])
            with self.assertRaises(xcron.JobFailedError):
                await later.aresult()
            outcomes = await job.aenqueue_many([1, object()])
            self.assertEqual([type(one) for one in outcomes], [xcron.EnqueuedJob, xcron.XcronError])

        asyncio.run(main())

    def test_many_results_share_a_few_threads_and_can_be_cancelled(self) -> None:
        job = self.app.job(echo)
        jobs: list[Any] = job.enqueue_many(range(200))

        async def main() -> None:
            thread_count = threading.active_count()
            calls = [asyncio.ensure_future(one.aresult()) for one in jobs]
            await asyncio.sleep(0)
            self.assertLessEqual(threading.active_count(), thread_count + 8)
            calls[0].cancel()
            with self.assertRaises(asyncio.CancelledError):
                await calls[0]
            self.start(self.app)
            self.assertEqual(await asyncio.gather(jobs[0].aresult(), *calls[1:]), list(range(200)))

        asyncio.run(main())
        self.doCleanups()
        until(lambda: count_polls() == 0)

    def test_a_cancelled_bulk_call_stops_reading_its_items(self) -> None:
        job, started, cancelled, read = self.app.job(echo), threading.Event(), threading.Event(), []

        def items() -> Iterator[int]:
            try:
                started.set()
                cancelled.wait()
                for number in range(3):
                    read.append(number)
                    yield number
            finally:
                read.append(-1)

        async def main() -> None:
            call = asyncio.ensure_future(job.aenqueue_many(items()))
            await asyncio.to_thread(started.wait)
            call.cancel()
            await asyncio.wait([call])

        asyncio.run(main())
        cancelled.set()
        until(lambda: gc.collect() >= 0 and -1 in read)
        self.assertEqual(read, [0, -1])

    def test_stuck_calls_block_neither_the_loop_nor_its_executor(self) -> None:
        client, released, sent = xcron.Client(URL, token=TOKEN, timeout=3600), threading.Event(), []
        job = xcron.App("stuck", client).job(echo)

        def hang(*args: Any, **options: Any) -> None:
            sent.append(args)
            released.wait()
            raise xcron.XcronError("no response")

        async def main() -> None:
            calls = [asyncio.ensure_future(job.aenqueue(number)) for number in range(40)]
            await asyncio.sleep(0)
            await asyncio.to_thread(until, lambda: len(sent) == 32)
            client._timeout = 0
            late = asyncio.ensure_future(job.aenqueue("late"))
            for call in calls[32:]:
                call.cancel()
            await asyncio.wait(calls[32:])
            released.set()
            with self.assertRaisesRegex(xcron.XcronError, "was not sent"):
                await late
            await asyncio.gather(*calls, return_exceptions=True)

        self.addCleanup(released.set)
        with patch.object(client, "_send", hang):
            asyncio.run(main())
        self.assertEqual(len(sent), 32)


if __name__ == "__main__":
    unittest.main()
