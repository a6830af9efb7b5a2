import assert from 'node:assert/strict';
import { sendJson } from '../../harness/client.ts';
import type { Fixture } from './fixtures.ts';
import { writeOnSingleNode } from './single-node.ts';

/** The schedules, each with the timeout that the release gives it. Only the frequent ones are due during a test. */
const SCHEDULES = [
  { format: '*/2 * * * * *', timeout: '30s', isFrequent: true },
  { format: '@every 31s', timeout: '31s', isFrequent: true },
  { format: '*/5 * * * *', timeout: '5m', isFrequent: false },
  { format: '0 8 * * *', timeout: '10m', isFrequent: false },
] as const;

type CronTask = (typeof SCHEDULES)[number] & { readonly path: string };

/** Recurring tasks from createTask, in the release that stores their timeout without marking it as automatic. */
export const CRON_TIMEOUTS: Fixture<readonly CronTask[]> = {
  name: 'cron-timeouts',
  commit: 'ad36193a',
  write: writeOnSingleNode(({ url, target }) =>
    Promise.all(
      SCHEDULES.map(async (schedule) => {
        const { data } = await sendJson<{ readonly data: { readonly task_id: string } }>(
          'POST',
          `${url}/xcron/createTask`,
          { type: 1, format: schedule.format, callback: { url: target.url } },
        );
        const path = `/v1/tasks/${data.task_id}`;
        const { timeout } = await sendJson<{ readonly timeout: string }>('GET', url + path);
        assert.equal(timeout, schedule.timeout, schedule.format);
        return { ...schedule, path };
      }),
    ),
  ),
};
