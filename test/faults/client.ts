import { type CallOptions, type CallResult, call } from '../harness/call.ts';
import { sleepUnless } from '../harness/wait.ts';
import type { OperationOutcome } from '../sim/checks/linearizability.ts';
import type { TaskModelCall, TaskModelState } from '../sim/checks/task-model.ts';
import { type Ledger, type LedgerEntry, taskIdOf } from './ledger.ts';

/** The task operations of a chaos test client. Each call goes to a random node and is recorded in the ledger. */
export interface ChaosClient {
  /**
   * Creates a task, retrying with the same idempotency key on any node until the outcome is known. Resolves to false if
   * the request was rejected permanently or the test has ended. `more` has additional task fields.
   */
  create(entry: LedgerEntry, schedule: string, more?: object): Promise<boolean>;
  read(entry: LedgerEntry): Promise<void>;
  cancel(entry: LedgerEntry): Promise<void>;
  /** Pauses the task for `restMs`, and then resumes it. */
  pauseFor(entry: LedgerEntry, durationMs: number): Promise<void>;
}

export interface ChaosClientOptions {
  readonly ledger: Ledger;
  readonly randomNodeUrl: () => string;
  readonly sinkUrls: readonly string[];
  readonly isStopped: () => boolean;
}

/**
 * A cancel or pause may overtake callbacks that were due earlier: it ends claims that wait for a new leader, a retry or
 * a failover. This long after its due time, almost no callback is still in flight. On a busy machine, any that still is
 * appears as cancelled in its task's history (evidence.ts).
 */
const IN_FLIGHT_MS = 15_000;
/** The allowed delay between a node writing a message and this busy process reading it. */
export const OBSERVATION_DELAY_MS = 250;
const RETRY_MS = 200;
/** Retries are fast, so that the test measures outages and not the retry policy. */
const RETRY = { attempts: 50, backoff: '100ms', backoff_max: '1s' };

export function createChaosClient({ ledger, randomNodeUrl, sinkUrls, isStopped }: ChaosClientOptions): ChaosClient {
  const sleep = (ms: number): Promise<void> => sleepUnless(isStopped, ms);

  /** Makes a call, and adds it to the task's history if the linearizability checker models it. */
  async function request(
    entry: LedgerEntry,
    options: CallOptions,
    modelled: TaskModelCall | null,
  ): Promise<CallResult> {
    const invokedAt = performance.now();
    const response = await call(options);
    ledger.count(
      `${options.method} ${response.kind === 'answered' ? response.status : `${response.kind}: ${response.why}`}`,
    );
    if (modelled === null) return response;
    entry.history.push({ call: modelled, invokedAt, outcome: outcomeOf(response, performance.now()) });
    return response;
  }

  const urlOf = (entry: LedgerEntry, action = ''): string => `${randomNodeUrl()}/v1/tasks/${taskIdOf(entry)}${action}`;

  /** Retries a change until its outcome is known. A retry that finds the change already applied counts as known. */
  async function change(
    entry: LedgerEntry,
    method: CallOptions['method'],
    action: string,
    modelled: TaskModelCall | null,
  ) {
    for (;;) {
      const response = await request(entry, { method, url: urlOf(entry, action) }, modelled);
      if (response.kind === 'answered') return response;
      if (isStopped()) return null;
      await sleep(RETRY_MS);
    }
  }

  return {
    async create(entry, schedule, more = {}) {
      const body = {
        schedule,
        callback: {
          url: `${sinkUrls[entry.serial % sinkUrls.length]}/${entry.serial}`,
          body: { serial: entry.serial },
        },
        retry: RETRY,
        ...(entry.kind === 'once-at-most' ? { delivery: 'at_most_once' } : {}),
        ...more,
      };
      for (;;) {
        const response = await request(
          entry,
          { method: 'POST', url: `${randomNodeUrl()}/v1/tasks`, key: entry.key, body },
          'create',
        );
        if (response.kind === 'answered') {
          if (response.status !== 201) return false;
          const { id, created_at } = response.value as { readonly id: string; readonly created_at: string };
          entry.taskIds.add(id);
          entry.firstDueMs =
            entry.kind === 'cron' ? Math.floor(Date.parse(created_at) / 1_000) * 1_000 + 1_000 : Date.parse(schedule);
          return true;
        }
        if (isStopped()) return false;
        await sleep(RETRY_MS);
      }
    },
    async read(entry) {
      if (taskIdOf(entry) === null) return;
      await request(entry, { method: 'GET', url: urlOf(entry) }, 'read');
    },
    async cancel(entry) {
      const invokedMs = Date.now();
      entry.excused.push({ fromMs: invokedMs - IN_FLIGHT_MS, untilMs: Number.POSITIVE_INFINITY });
      const response = await change(entry, 'DELETE', '', 'cancel');
      if (response?.status !== 200) return;
      entry.quietPeriods.push({
        why: 'cancelled',
        fromMs: Date.now() + OBSERVATION_DELAY_MS,
        untilMs: Number.POSITIVE_INFINITY,
      });
    },
    async pauseFor(entry, durationMs) {
      const span = { fromMs: Date.now() - IN_FLIGHT_MS, untilMs: Number.POSITIVE_INFINITY };
      entry.excused.push(span);
      const paused = await change(entry, 'POST', '/pause', null);
      const acknowledgedMs = Date.now();
      if (paused === null) return;
      await sleep(durationMs);
      // From now on the task may run again at any time.
      if (paused.status === 200)
        entry.quietPeriods.push({ why: 'paused', fromMs: acknowledgedMs + OBSERVATION_DELAY_MS, untilMs: Date.now() });
      if ((await change(entry, 'POST', '/resume', null)) !== null) span.untilMs = Date.now() + OBSERVATION_DELAY_MS;
    },
  };
}

function outcomeOf(response: CallResult, returnedAt: number): OperationOutcome<TaskModelState> {
  if (response.kind === 'refused') return { kind: 'refused' };
  if (response.kind === 'unknown') return { kind: 'unknown' };
  const result = observedStateOf(response.status, response.value);
  return result === null ? { kind: 'refused' } : { kind: 'ok', result, returnedAt };
}

function observedStateOf(status: number, value: Readonly<Record<string, unknown>>): TaskModelState | null {
  if (status === 404) return 'absent';
  // Cancelling a cancelled task changes nothing, and the response reports that.
  if (status === 409) return value.code === 'task_finished' ? 'cancelled' : null;
  if (status !== 200 && status !== 201) return null;
  return value.state === 'cancelled' ? 'cancelled' : 'live';
}
