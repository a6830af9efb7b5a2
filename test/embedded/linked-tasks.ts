import type { TestContext } from 'node:test';
import type { NewTask } from '../../src/client/types.ts';
import { startRestartableNode } from './restartable-node.ts';

export const NIGHTLY = '0 2 * * *';

type Fields = Partial<Omit<NewTask, 'callback'>>;

/** Starts a node at midnight on 1 March 2027, with a target whose paths are the keys of the tasks. */
export async function startLinkedTasks(t: TestContext) {
  const fixture = await startRestartableNode(t, '2027-03-01T00:00:00Z');
  const { target, client, clock } = fixture;
  /** The status of each key. 202 with `completion: report` keeps a run in progress. */
  const statuses: Record<string, number> = {};
  const alerts = [];
  const calls: string[] = [];
  target.respond = ({ path, headers, body }) => {
    if (path.startsWith('/alerts')) {
      alerts.push({ path, at: clock.now().toISOString().slice(8, 16), ...JSON.parse(body) });
      return 204;
    }
    calls.push(`${path.slice(1)} ${String(headers['xcron-scheduled-at']).slice(8, 16)}`);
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
    /** Returns the callbacks since the previous call, as `KEY DAYTHOUR:MINUTE` of their due times. */
    takeCalls: () => calls.splice(0),
    states: async (key: string) => (await runs(key)).map(({ state }) => state),
    advance: (dayAndTime: string) => clock.advance(`2027-03-${dayAndTime}:00Z`),
  };
}
