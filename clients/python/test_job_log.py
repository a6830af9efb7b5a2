"""A job's log. test/checks/workers has the scenarios with a cluster."""

import logging
import re
import tracemalloc
import unittest
from contextvars import Context
from datetime import datetime

import xcron
from xcron._job_log import _JobLog
from xcron._run import _current_run


def read(log: _JobLog) -> str:
    return re.sub(r"(?m)^\S+Z ", "", log.to_item()["text"])


class JobLogTest(unittest.TestCase):
    def test_keeps_the_last_lines_of_any_text(self) -> None:
        log = _JobLog("lease")
        log.append("row\n" * 10_000)
        log.append("a\r\n\ud800\n" + "é" * 1001)
        self.assertLessEqual(len(log.to_item()["text"].encode()), 4096)
        self.assertRegex(read(log), r"^(row\n)+a\n\?\né{1000}\[truncated\]\n$")

    def test_a_million_lines_need_bounded_memory(self) -> None:
        log = _JobLog("lease")
        for row in range(990_000):
            log.append(f"row {row}")
        tracemalloc.start()  # Only for the last lines, because tracing is slow.
        self.addCleanup(tracemalloc.stop)
        for row in range(990_000, 1_000_000):
            log.append(f"row {row}")
        text = log.to_item()["text"]
        self.assertLess(tracemalloc.get_traced_memory()[1], 100_000)
        self.assertLessEqual(len(text), 4096)
        self.assertTrue(text.endswith(" row 999999\n"))

    def test_the_handler_adds_only_the_records_of_a_job(self) -> None:
        log, now = _JobLog("lease"), datetime.now()
        run = xcron.Run("run", "task", now, now, None, 1, "/", {}, b"")
        run.log("without a worker")
        vars(run)["_on_log"] = log.append
        logger, own = logging.Logger("shop"), logging.Logger("xcron")
        for one in (logger, own):
            one.addHandler(xcron.JobLogHandler())

        def work() -> None:
            _current_run.set(run)
            logger.warning("row %d", 7)
            own.error("a traceback, which the attempt stores anyway")

        Context().run(work)
        logger.warning("outside")
        self.assertEqual(read(log), "row 7\n")
