"""Tests the public names of the package. These tests need no node."""

import pickle
import typing
import unittest

import xcron

TYPE_ALIASES = ["Duration", "ExecutionState", "Instant", "JobState"]
CLASSES_AND_FUNCTIONS = """
    App Attempt Callback CallbackRefused Client EnqueuedJob Execution Expected Failure FieldError HeaderItems
    History Job JobCounts JobFailedError JobItem JobLogHandler JobView LastRun NewTask NonRetryableError Notice
    Notification
    PayloadRejectedError Receiver Retry RetryAfterError Run SnoozeError SuccessRule Task TaskInShort XcronError
    current_run verify
""".split()


class ExportsTest(unittest.TestCase):
    def test_exports_exactly_the_public_names(self) -> None:
        self.assertCountEqual(xcron.__all__, TYPE_ALIASES + CLASSES_AND_FUNCTIONS)

    def test_pickles_and_tracebacks_name_the_package(self) -> None:
        for name in CLASSES_AND_FUNCTIONS:
            with self.subTest(name):
                value = getattr(xcron, name)
                self.assertEqual(value.__module__, "xcron")
                self.assertIs(pickle.loads(pickle.dumps(value)), value)

    def test_type_hints_resolve(self) -> None:
        for name in CLASSES_AND_FUNCTIONS:
            with self.subTest(name):
                value = getattr(xcron, name)
                self.assertCountEqual(typing.get_type_hints(value), getattr(value, "__annotations__", {}))


if __name__ == "__main__":
    unittest.main()
