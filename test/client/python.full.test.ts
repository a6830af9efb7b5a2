// @needs python3

import { test } from 'node:test';
import { runClientTestSuite } from './client-suite-runner.ts';

test('the Python client and worker pass their tests against a real node', (t) =>
  // Without -B, Python would leave bytecode files in the repository.
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_xcron.py'));

test('the Python job API passes its tests against a real node', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_jobs.py'));

test('a Python handler receives the payload that was sent', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', '-m', 'unittest', 'test_payloads', 'test_options'));

test('Python tasks and jobs run after others', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_job_links.py'));

test('the Python worker runs middleware and shuts down safely', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_workers.py'));

test('the Python job API awaits many results together', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_results.py'));

test('the Python job API has awaitable calls', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_async.py'));

test('Python jobs have views, progress, interruptions and large payloads', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_job_views.py'));

test('Python jobs have a log', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_job_log.py'));

test('Python jobs run in tests without a node', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_testing.py'));

test('the Python client reuses its connections safely', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_connections.py'));

test('the Python package keeps its public names', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_exports.py'));

test('the Python package has no import cycles', (t) =>
  runClientTestSuite(t, 'python', 'python3', '-B', '-W', 'error', 'test_imports.py'));
