import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createTask } from '../../harness/client.ts';
import { pollUntilAnswered } from '../../harness/poll-client.ts';

/** Starts a schedule that is due every second, and a target and a worker that complete all one-time work. */
export async function startWorkload(url: string, work: 'jobs' | 'createTask', payloadBytes: number) {
  const payload = 'x'.repeat(payloadBytes);
  const dueTimes = new Set<number>();
  const completed = new Set<unknown>();
  const totals = { accepted: 0, refused: 0, unavailable: 0, latenessMsMax: 0 };
  const target = createServer((request, response) => {
    const dueAtMs = Date.parse(String(request.headers['xcron-scheduled-at']));
    if (request.url === '/tick') {
      dueTimes.add(dueAtMs);
      totals.latenessMsMax = Math.max(totals.latenessMsMax, Date.now() - dueAtMs);
    } else completed.add(request.headers['xcron-task-id']);
    request.resume().on('end', () => response.end());
  });
  await once(target.listen(0, '127.0.0.1').unref(), 'listening');
  const origin = `http://127.0.0.1:${(target.address() as AddressInfo).port}`;
  await createTask(url, { schedule: '* * * * * *', callback: { url: `${origin}/tick` } });

  let isWorking = work === 'jobs';
  async function runWorker(): Promise<void> {
    for (let results: object[] = []; isWorking;) {
      const { jobs } = await pollUntilAnswered(url, 'shop', { take: 50, wait_ms: 1_000, results });
      results = jobs.map(({ lease }) => ({ lease, status: 204, took_ms: 1 }));
      for (const { headers } of jobs) completed.add(headers['xcron-task-id']);
    }
  }
  let worker: Promise<void> | undefined;

  return {
    totals,
    startWorker(): void {
      worker ??= runWorker();
    },
    countCompleted: () => completed.size,
    /** Counts the seconds from the schedule's first run until `endMs` that had no callback. */
    countMissed(endMs: number): number {
      const received = [...dueTimes].filter((atMs) => atMs <= endMs);
      return Math.floor((endMs - Math.min(...received)) / 1_000) + 1 - received.length;
    },
    async send(): Promise<void> {
      const format = String(Math.ceil(Date.now() / 1_000) + 3);
      const task = { type: 2, format, callback: { url: origin, body: { payload } } };
      const response = await fetch(`${url}${work === 'jobs' ? '/v1/jobs' : '/xcron/createTask'}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(work === 'jobs' ? { jobs: [{ app: 'shop', job: 'mail', data: payload }] } : task),
      });
      const text = await response.text();
      if (/disk of node n\d is nearly full/.test(text)) totals.refused += 1;
      else if (response.ok && /"(task_)?id":"?\d\d/.test(text)) totals.accepted += 1;
      else {
        totals.unavailable += 1;
        console.log(text);
        assert.ok(totals.unavailable < 20, 'more calls failed than a change of leader explains');
      }
    },
    async stop(): Promise<void> {
      isWorking = false;
      await worker;
    },
  };
}
