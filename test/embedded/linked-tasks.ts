import type { TestContext } from 'node:test';
import { defineJob, type JobRun } from '../../src/client/client.ts';
import type { NewTask } from '../../src/client/types.ts';
import { startRestartableNode } from './restartable-node.ts';

export const NIGHTLY = '0 2 * * *';

type Fields = Partial<Omit<NewTask, 'callback'>>;

const APP = 'shop';

/** Starts a node, by default at midnight on 1 March 2027, with a target whose paths are the keys of the tasks. */
export async function startLinkedTasks(t: TestContext, startsAt = '2027-03-01T00:00:00Z') {
  const fixture = await startRestartableNode(t, startsAt);
  const { target, client, clock } = fixture;
  /** The status of each key. 202 with `completion: report` keeps a run in progress. */
  const statuses: Record<string, number> = {};
  const alerts = [];
  const calls: string[] = [];
  const callAges: { key: string; ageMs: number }[] = [];
  const recordCall = (key: string, scheduledAt: string): void => {
    calls.push(`${key} ${scheduledAt.slice(8, 16)}`);
    callAges.push({ key, ageMs: clock.now().getTime() - Date.parse(scheduledAt) });
  };
  target.respond = ({ path, headers, body }) => {
    if (path.startsWith('/alerts')) {
      alerts.push({ path, at: clock.now().toISOString().slice(8, 16), ...JSON.parse(body) });
      return 204;
    }
    recordCall(path.slice(1), String(headers['xcron-scheduled-at']));
    return statuses[path.slice(1)] ?? 204;
  };
  const toTask = (key: string, fields: Fields) => ({
    on_failure: { url: `${target.url}/alerts` },
    retry: { attempts: 1 },
    ...fields,
    callback: { url: `${target.url}/${key}` },
  });
  const runs = async (key: string) => (await Array.fromAsync(client().executions({ key }))).toReversed();
  return {
    ...fixture,
    statuses,
    alerts,
    toTask,
    runs,
    put: async (key: string, fields: Fields) => (await client().put(key, toTask(key, fields))).task,
    /** Registers a recurring job whose key is also its type. */
    putJob: (key: string, fields: Fields) =>
      client().put(key, {
        ...toTask(key, fields),
        name: `${APP}:${key}`,
        callback: { url: `xcron://${APP}/${key}`, body: { job: key, data: null } },
      }),
    /** Connects a worker for these jobs, until the node stops. */
    async work(...keys: string[]) {
      const define = (key: string) =>
        defineJob(key, { run: ({ scheduledAt }: JobRun) => recordCall(key, scheduledAt.toISOString()) });
      const jobs = Object.fromEntries(keys.map((key) => [key, define(key)]));
      await client().app(APP, jobs).work({ sync: false, concurrency: 8 });
    },
    pauseJobs: (...keys: string[]) => Promise.all(keys.map((key) => client().jobType(APP, key).pause())),
    resumeJobs: (...keys: string[]) => Promise.all(keys.map((key) => client().jobType(APP, key).resume())),
    /** Every call so far, with the time since its due time. */
    callAges,
    /** Returns the callbacks since the previous call, as `KEY DAYTHOUR:MINUTE` of their due times. */
    takeCalls: () => calls.splice(0),
    states: async (key: string) => (await runs(key)).map(({ state }) => state),
    advance: (dayAndTime: string) => clock.advance(`2027-03-${dayAndTime}:00Z`),
  };
}
