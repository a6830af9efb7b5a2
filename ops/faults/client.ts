import type { OperationOutcome } from '../../test/sim/checks/linearizability.ts';
import type { TaskModelCall, TaskModelState } from '../../test/sim/checks/task-model.ts';
import { type Answer, type Call, call } from './call.ts';
import { type Ledger, type TaskEntry, taskIdOf } from './ledger.ts';
import { restUnless } from './waiting.ts';

/** What a client can do with a task. Each call goes to any of the nodes, and is recorded. */
export interface Client {
  /**
   * Repeats the request with the same idempotency key, also on other nodes, until the outcome is known. Resolves to
   * false if it was refused for good, or if the run is over. `more` has fields of the task that are not usual.
   */
  create(entry: TaskEntry, schedule: string, more?: object): Promise<boolean>;
  read(entry: TaskEntry): Promise<void>;
  cancel(entry: TaskEntry): Promise<void>;
  /** Pauses the task for `restMs`, and then resumes it. */
  pauseFor(entry: TaskEntry, restMs: number): Promise<void>;
}

export interface ClientOptions {
  readonly ledger: Ledger;
  readonly anyUrl: () => string;
  readonly sinkUrl: string;
  readonly isOver: () => boolean;
}

/**
 * A change may arrive before callbacks that were due earlier. A claim that waits for a new leader, for the second
 * attempt or for plan B ends with the cancel. This long after its due time hardly anything is under way any more. What
 * still is, on a busy machine, stands as cancelled in the history of its task (evidence.ts).
 */
const UNDER_WAY_MS = 15_000;
/** The delay between a node writing something and this process reading it, because this process has other work too. */
export const WIRE_MS = 250;
const RETRY_MS = 200;
/** Attempts follow quickly, so that the run measures outages and not the retry policy. */
const RETRY = { attempts: 50, backoff: '100ms', backoff_max: '1s' };

export function createClient({ ledger, anyUrl, sinkUrl, isOver }: ClientOptions): Client {
  const rest = (ms: number): Promise<void> => restUnless(isOver, ms);

  /** Makes the call, and adds it to the history of the task if the linearizability check models it. */
  async function ask(entry: TaskEntry, what: Call, modelled: TaskModelCall | null): Promise<Answer> {
    const invokedAt = performance.now();
    const answer = await call(what);
    ledger.count(`${what.method} ${answer.kind === 'answered' ? answer.status : `${answer.kind}: ${answer.why}`}`);
    if (modelled === null) return answer;
    entry.history.push({ call: modelled, invokedAt, outcome: outcomeOf(answer, performance.now()) });
    return answer;
  }

  const urlOf = (entry: TaskEntry, action = ''): string => `${anyUrl()}/v1/tasks/${taskIdOf(entry)}${action}`;

  /** Repeats the change until its outcome is known. A repetition that finds the change already made counts as known. */
  async function change(entry: TaskEntry, method: Call['method'], action: string, modelled: TaskModelCall | null) {
    for (;;) {
      const answer = await ask(entry, { method, url: urlOf(entry, action) }, modelled);
      if (answer.kind === 'answered') return answer;
      if (isOver()) return null;
      await rest(RETRY_MS);
    }
  }

  return {
    async create(entry, schedule, more = {}) {
      const body = {
        schedule,
        callback: { url: `${sinkUrl}/${entry.serial}`, body: { serial: entry.serial } },
        retry: RETRY,
        ...(entry.kind === 'once-at-most' ? { delivery: 'at_most_once' } : {}),
        ...more,
      };
      for (;;) {
        const answer = await ask(
          entry,
          { method: 'POST', url: `${anyUrl()}/v1/tasks`, key: entry.key, body },
          'create',
        );
        if (answer.kind === 'answered') {
          if (answer.status !== 201) return false;
          const { id, created_at } = answer.value as { readonly id: string; readonly created_at: string };
          entry.taskIds.add(id);
          entry.firstDueMs =
            entry.kind === 'cron' ? Math.floor(Date.parse(created_at) / 1_000) * 1_000 + 1_000 : Date.parse(schedule);
          return true;
        }
        if (isOver()) return false;
        await rest(RETRY_MS);
      }
    },
    async read(entry) {
      if (taskIdOf(entry) === null) return;
      await ask(entry, { method: 'GET', url: urlOf(entry) }, 'read');
    },
    async cancel(entry) {
      const invokedMs = Date.now();
      entry.excused.push({ fromMs: invokedMs - UNDER_WAY_MS, untilMs: Number.POSITIVE_INFINITY });
      const answer = await change(entry, 'DELETE', '', 'cancel');
      if (answer?.status !== 200) return;
      entry.silent.push({ why: 'cancelled', fromMs: Date.now() + WIRE_MS, untilMs: Number.POSITIVE_INFINITY });
    },
    async pauseFor(entry, restMs) {
      const span = { fromMs: Date.now() - UNDER_WAY_MS, untilMs: Number.POSITIVE_INFINITY };
      entry.excused.push(span);
      const paused = await change(entry, 'POST', '/pause', null);
      const acknowledgedMs = Date.now();
      if (paused === null) return;
      await rest(restMs);
      // From now on the task may run again at any time.
      if (paused.status === 200)
        entry.silent.push({ why: 'paused', fromMs: acknowledgedMs + WIRE_MS, untilMs: Date.now() });
      if ((await change(entry, 'POST', '/resume', null)) !== null) span.untilMs = Date.now() + WIRE_MS;
    },
  };
}

function outcomeOf(answer: Answer, returnedAt: number): OperationOutcome<TaskModelState> {
  if (answer.kind === 'refused') return { kind: 'refused' };
  if (answer.kind === 'unknown') return { kind: 'unknown' };
  const result = seenIn(answer.status, answer.value);
  return result === null ? { kind: 'refused' } : { kind: 'ok', result, returnedAt };
}

function seenIn(status: number, value: Readonly<Record<string, unknown>>): TaskModelState | null {
  if (status === 404) return 'absent';
  // Cancelling a cancelled task changes nothing, and the answer says so.
  if (status === 409) return value.code === 'task_finished' ? 'cancelled' : null;
  if (status !== 200 && status !== 201) return null;
  return value.state === 'cancelled' ? 'cancelled' : 'live';
}
