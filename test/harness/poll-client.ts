import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { formatNodeLogs } from './node-logs.ts';
import { waitFor } from './wait.ts';

interface ReceivedJob {
  readonly lease: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

interface PollResponse {
  readonly jobs: readonly ReceivedJob[];
  readonly stop: readonly string[];
}

/** Sends a worker's poll. A starved node responds with 503, and a worker then repeats the poll. */
export function pollUntilAnswered(url: string, app: string, fields: object): Promise<PollResponse> {
  return waitFor(
    async () => {
      const response = await fetch(`${url}/v1/receivers/${app}/poll`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ id: randomUUID(), ...fields }),
      });
      const text = await response.text();
      if (response.status === 503) return null;
      assert.equal(response.status, 200, text);
      return JSON.parse(text) as PollResponse;
    },
    () => `the node is unavailable${formatNodeLogs()}`,
  );
}

export const takeJob = (url: string, app: string): Promise<ReceivedJob> =>
  waitFor(
    async () => (await pollUntilAnswered(url, app, { take: 1, wait_ms: 1_000 })).jobs[0],
    () => `no job arrived${formatNodeLogs()}`,
  );
