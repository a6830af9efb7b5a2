import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { sendJson } from '../../harness/client.ts';
import type { NodeProcess } from '../../harness/node-process.ts';
import { readReadBytes } from './usage.ts';

/** Builds backlogs of jobs through the HTTP API. */

const JOBS_PER_REQUEST_MAX = 125;
const REQUEST_CHARS_MAX = 900_000;
const QUIET_INTERVAL_MS = 1_000;
const QUIET_BYTES_MAX = 100_000;

export const post = <T>({ port }: NodeProcess, path: string, body: object): Promise<T> =>
  sendJson<T>('POST', `http://127.0.0.1:${port}${path}`, body);

export const enqueueCopies = (node: NodeProcess, job: object, count: number, path?: string): Promise<void> =>
  enqueueJobs(node, Array(count).fill(job), path);

/** The jobs must be of about the same size. */
export async function enqueueJobs(node: NodeProcess, jobs: readonly object[], path = '/v1/jobs'): Promise<void> {
  const perRequest = Math.min(
    JOBS_PER_REQUEST_MAX,
    Math.floor(REQUEST_CHARS_MAX / JSON.stringify(jobs[0] ?? {}).length),
  );
  for (let at = 0; at < jobs.length; at += perRequest) {
    const response = await post(node, path, { jobs: jobs.slice(at, at + perRequest) });
    if (JSON.stringify(response).includes('"error"'))
      throw new Error(`a job was rejected: ${JSON.stringify(response)}`);
  }
}

/** Takes `count` jobs of the type, at most 1,000, and fails each with a stack of 700 bytes. */
export async function failJobs(node: NodeProcess, app: string, job: string, count: number): Promise<void> {
  const failure = {
    status: 500,
    text: 'no database',
    error: { type: 'Error', stack: 'at run (job.js:1:1)\n'.repeat(35) },
  };
  let results: object[] = [];
  for (let left = count; left > 0 || results.length > 0; left -= results.length) {
    const poll = { id: randomUUID(), jobs: [job], take: left, wait_ms: left === 0 ? 0 : 1_000, results };
    const { jobs } = await post<{ jobs: { lease: string }[] }>(node, `/v1/receivers/${app}/poll`, poll);
    results = jobs.map(({ lease }) => ({ lease, ...failure }));
  }
}

/** Resolves when the node has read almost nothing for a second. */
export async function waitUntilQuiet(node: NodeProcess): Promise<void> {
  for (let before = Number.NEGATIVE_INFINITY; readReadBytes(node) - before > QUIET_BYTES_MAX;) {
    before = readReadBytes(node);
    await sleep(QUIET_INTERVAL_MS);
  }
}
