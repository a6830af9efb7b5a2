import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { normalizeResponseHead } from '../../src/node/delivery/http/responses/response.ts';
import { latestFireMs, nextFireMs } from '../../src/schedule/next-fire.ts';
import { scanWal } from '../../src/store/log/wal-scan.ts';
import { OVERSIZED_BODIES } from '../api/http/oversized-bodies.ts';
import { createTestServer } from '../api/http/test-server.ts';
import {
  EXPENSIVE_SCHEDULES,
  EXPENSIVE_ZONE,
  operationsOf,
  PATHOLOGICAL_INPUTS,
  RARE_EXPRESSIONS,
  withEmptyCaches,
} from '../schedule/expensive-schedules.ts';
import { mustParseSchedule, mustRejectSchedule } from '../schedule/schedule-fixtures.ts';

const ROUNDS = 5;
/** No request may block the event loop for longer (invariant I10). */
const BLOCKING_MS_MAX = 50;
const WAL_BYTES = 64 * 2 ** 20;
const HEAD_LINES = ['a:b\r\n', 'content-length:1\r\n', 'transfer-encoding:chunked\r\n', ' c\r\n', 'a', ' ', ','];

type Operation = () => unknown;

/** Prints the CPU time of the slowest operation. Each is measured by its best round, because the first ones compile it. */
async function report(name: string, goalMs: number, operations: readonly Operation[]): Promise<void> {
  let slowestMs = 0;
  for (const operation of operations) {
    let bestMs = Number.POSITIVE_INFINITY;
    for (let round = 0; round < ROUNDS; round += 1) {
      const before = process.cpuUsage();
      await operation();
      const { user, system } = process.cpuUsage(before);
      bestMs = Math.min(bestMs, (user + system) / 1_000);
    }
    slowestMs = Math.max(slowestMs, bestMs);
  }
  console.log(`${name}: ${slowestMs.toFixed(1)} ms  (goal: ${goalMs} ms; ${slowestMs <= goalMs ? 'met' : 'NOT MET'})`);
}

async function reportSchedules(): Promise<void> {
  const uncached = (operation: Operation) => () => withEmptyCaches(operation);
  await report(
    'reject a pathological schedule',
    10,
    Object.values(PATHOLOGICAL_INPUTS).map((format) => () => mustRejectSchedule(format)),
  );
  const rare = RARE_EXPRESSIONS.map((format) => mustParseSchedule(format, EXPENSIVE_ZONE));
  await report(
    'find the next fire of a rare expression',
    10,
    rare.map((schedule) => uncached(() => nextFireMs(schedule, Date.UTC(2088, 2, 1)))),
  );
  const everySecond = mustParseSchedule('* * * * * *', EXPENSIVE_ZONE);
  await report('find the latest fire after two years of downtime', 5, [
    uncached(() => latestFireMs(everySecond, Date.UTC(2027, 0, 1), Date.UTC(2029, 0, 1))),
  ]);
  await report(
    'parse or search the most expensive schedule',
    10,
    EXPENSIVE_SCHEDULES.flatMap(operationsOf).map(uncached),
  );
}

async function reportWalScan(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-bench-'));
  const database = new Database(join(directory, 'some.db'));
  try {
    database.exec('PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; CREATE TABLE t (b BLOB)');
    database.prepare('INSERT INTO t VALUES (randomblob(?))').run(WAL_BYTES);
    await report('scan a WAL of 64 MiB at startup', 1_000, [() => scanWal(join(directory, 'some.db-wal'))]);
  } finally {
    database.close();
    removeOwn(directory);
  }
}

/** Measures how long the worst known inputs block the event loop. */
export async function benchBlocking(): Promise<void> {
  await reportSchedules();
  const { inject } = createTestServer();
  await report(
    'reject a request body with up to 80,000 members',
    BLOCKING_MS_MAX,
    OVERSIZED_BODIES.map(
      ([, text]) =>
        () =>
          inject('POST', '/v1/tasks', { text }),
    ),
  );
  const heads = HEAD_LINES.map(
    (line) => `HTTP/1.1 200 OK\r\ncontent-length:${line.repeat(60_000 / line.length)}\r\n\r\n`,
  );
  await report(
    'normalize 60 KB of malformed response headers',
    BLOCKING_MS_MAX,
    heads.map((head) => () => normalizeResponseHead(head)),
  );
  await reportWalScan();
}
