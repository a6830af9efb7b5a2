"""Tests FakeQueue. These tests need no node."""

import asyncio
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import xcron
from xcron.testing import FakeQueue

app = xcron.App("fake")


@dataclass
class Order:
    id: int


@app.job
def ship(order: Order) -> list[int]:
    return [order.id, xcron.current_run().attempt]


@app.job
async def pay(order: Order) -> None:
    await ship.aenqueue(order)


@app.job
def flaky() -> int:
    if xcron.current_run().attempt == 1:
        raise ValueError("declined")
    return 2


@app.job
def count_down(number: int) -> None:
    if number > 0:
        count_down.enqueue(number - 1, key="same")


class FakeQueueTest(unittest.TestCase):
    def test_records_jobs_and_runs_those_that_are_due(self) -> None:
        with FakeQueue() as queue:
            pay.enqueue(Order(1))
            later = ship.schedule(Order(2), delay=60)
            ship.schedule(Order(3), at=datetime(2020, 1, 1, tzinfo=UTC))
            self.assertEqual((queue.jobs[0].name, queue.jobs[0].data), ("pay", Order(1)))
            queue.run()
            self.assertEqual([job.result for job in queue.jobs], [None, None, [3, 1], [1, 1]])
            with self.assertRaises(TimeoutError):
                later.result()
            queue.jobs[1].run()
            self.assertEqual(later.result(), [2, 1])

    def test_validates_payloads_and_results(self) -> None:
        opaque = xcron.App("opaque").job(name="opaque")(lambda: object())
        with FakeQueue(inline=True):
            self.assertRaisesRegex(xcron.XcronError, "id", ship.enqueue, {"id": "x"})
            self.assertRaisesRegex(xcron.XcronError, "succeeded, but .* not stored", opaque.enqueue().result)

    def test_raises_the_error_of_a_handler_and_can_retry(self) -> None:
        with FakeQueue() as queue:
            job = flaky.enqueue()
            self.assertRaisesRegex(ValueError, "declined", queue.run)
            self.assertRaisesRegex(xcron.JobFailedError, "declined", job.result)
            queue.jobs[0].run()
            self.assertEqual(job.result(), 2)

    def test_keys_replace_keep_and_cancel(self) -> None:
        with FakeQueue() as queue:
            first = ship.enqueue(Order(1), key="a")
            ship.enqueue(Order(2), key="a")
            self.assertTrue(ship.enqueue(Order(3), key="a", if_exists="keep").duplicate)
            self.assertEqual([ship.enqueue(Order(4), idempotency_key=7).duplicate for _ in "ab"], [False, True])
            ship.enqueue(Order(5), key="b/c")
            self.assertEqual([ship.cancel("b/c"), ship.cancel("b/c"), ship.cancel("d")], [True, False, False])
            self.assertEqual(first.result(), [2, 1])
            queue.run()
            self.assertEqual([job.state for job in queue.jobs], ["succeeded", "succeeded", "cancelled"])

    def test_runs_inline_without_recursion_and_inside_an_event_loop(self) -> None:
        async def view() -> object:
            pay.enqueue(Order(1))
            return await (await ship.aenqueue(Order(2))).aresult()

        with FakeQueue(inline=True) as queue:
            self.assertEqual(asyncio.run(view()), [2, 1])
            count_down.enqueue(300, key="same")
            self.assertEqual([job.state for job in queue.jobs], ["succeeded"] * 304)

    def test_runs_inline_while_another_thread_runs_a_job(self) -> None:
        def request() -> str:
            ship.enqueue(Order(1))
            return queue.jobs[1].state

        with FakeQueue(inline=True) as queue, ThreadPoolExecutor(1) as thread:
            slow = xcron.App("slow").job(name="slow")(lambda: thread.submit(request).result())
            self.assertEqual(slow.enqueue().result(), "succeeded")

    def test_the_timeout_of_a_result_is_a_duration(self) -> None:
        with FakeQueue():
            self.assertEqual(ship.enqueue(Order(1)).result(timedelta(minutes=1)), [1, 1])
            self.assertEqual(asyncio.run(ship.enqueue(Order(2)).aresult("1m")), [2, 1])

    def test_refuses_other_requests_and_restores_the_client(self) -> None:
        send = xcron.Client._send
        with FakeQueue():
            self.assertRaisesRegex(NotImplementedError, "dead-letters", list, app.client.failures())
        self.assertIs(xcron.Client._send, send)

    def test_the_package_imports_no_optional_module(self) -> None:
        code = "import sys, xcron; assert not {'django', 'xcron.django', 'xcron.testing'} & sys.modules.keys()"
        subprocess.run([sys.executable, "-B", "-c", code], check=True)


class JobTypes(unittest.TestCase):
    def test_counts_pauses_and_empties_a_type(self) -> None:
        with FakeQueue(inline=True) as queue:
            ship.pause()
            ship.enqueue(Order(1))
            ship.schedule(Order(2), delay=60)
            ship.schedule(Order(3), key="weekly", cron="@weekly")
            flaky.schedule(delay=60)
            self.assertEqual((ship.counts()["queued"], ship.counts()["scheduled"]), (1, 2))
            self.assertEqual(asyncio.run(ship.acancel_queued()), 2)
            ship.enqueue(Order(4))
            ship.resume()
            self.assertEqual(
                [job.state for job in queue.jobs], ["cancelled", "cancelled", "pending", "pending", "succeeded"]
            )
            self.assertEqual((ship.counts()["completed"], ship.counts()["cancelled"]), (1, 2))


if __name__ == "__main__":
    unittest.main()
