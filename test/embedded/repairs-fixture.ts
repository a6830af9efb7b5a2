import type { TestContext } from 'node:test';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

export const FIRST_NIGHT = { from: '2027-03-01', to: '2027-03-01' };

/** Starts a node whose target also records ids, and can fail single due times. */
export async function startRepairs(t: TestContext, startsAt?: string) {
  const fixture = await startLinkedTasks(t, startsAt);
  const { target, client, clock, put } = fixture;
  /** The statuses of the next calls, by `KEY DAYTHOUR:MINUTE`. */
  const nextStatuses: Record<string, number[]> = {};
  const ids: Record<string, string[]> = {};
  const { respond } = target;
  target.respond = (request) => {
    const { path, headers } = request;
    const call = `${path.slice(1)} ${String(headers['xcron-scheduled-at']).slice(8, 16)}`;
    ids[call] = [...(ids[call] ?? []), String(headers['webhook-id'])];
    const status = respond(request);
    return nextStatuses[call]?.shift() ?? status;
  };
  return {
    ...fixture,
    nextStatuses,
    /** The ids of all requests so far, by call. */
    ids,
    async putChain(dump = {}, upload = {}, prune = {}) {
      await put('dump', { schedule: NIGHTLY, ...dump });
      await put('upload', { after: ['dump'], ...upload });
      await put('prune', { after: ['upload'], ...prune });
    },
    backfill: (key: string, request) => client().backfill({ key }, request),
    /** Returns the calls of the next minute, and any earlier ones. */
    async settle() {
      await clock.advance('1m');
      return fixture.takeCalls();
    },
    listDeadLetters: async () => (await Array.fromAsync(client().failures())).map(({ execution }) => execution),
    /** From now on, the task's runs stay in flight until `finish`. */
    slowDown: (key: string) => client().update({ key }, { completion: 'report' }),
    finish(call: string) {
      const { headers } = target.received.findLast((one) => one.headers['webhook-id'] === ids[call].at(-1));
      return client().report(
        { id: headers['webhook-id'], token: headers['xcron-report-token'] },
        { status: 'succeeded' },
      );
    },
  };
}

export const listSteps = (time: string) => ['dump', 'upload', 'prune'].map((key) => `${key} ${time}`);
