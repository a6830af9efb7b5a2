import assert from 'node:assert/strict';
import { type Clock, systemClock } from '../../src/lib/base/clock.ts';
import { Dispatcher, type Lease } from '../../src/node/delivery/dispatcher.ts';
import type { CallbackOutcome } from '../../src/node/delivery/http/callback.ts';
import type { OutgoingRequest, Sender, SenderTokens, WaitListener } from '../../src/node/delivery/http/sender.ts';
import type { Replica } from '../../src/node/replication/replica.ts';
import type { CallbackRequest } from '../../src/node/rpc/callback-request.ts';
import type { AttemptReport } from '../../src/node/rpc/messages.ts';
import { schedulePlanner } from '../../src/node/scheduler/schedule-planner.ts';
import type { RunRef } from '../../src/store/state/positions.ts';
import type { Projection } from '../../src/store/state/projection.ts';
import { type Scenario, START_MS } from '../tasks/scenario.ts';
import { createHealthyTargetDeps } from './healthy-targets.ts';

export interface RecordedSend {
  readonly request: OutgoingRequest;
  readonly mayStillSend: () => boolean;
  readonly settled: (outcome: CallbackOutcome) => void;
  readonly waited: WaitListener;
}

export interface DispatcherHarness {
  readonly sending: Dispatcher;
  readonly sends: readonly RecordedSend[];
  readonly reports: readonly AttemptReport[];
  readonly withheld: readonly string[];
  readonly cancelled: readonly string[];
  /** The runs that have released their slot at the target. */
  readonly ended: readonly number[];
  /** The number of upcoming reports that fail because there is no leader. */
  failingReports: number;
}

/** The response of a target that accepts the callback. */
export const OK_RESPONSE: Extract<CallbackOutcome, { kind: 'response' }> = {
  kind: 'response',
  status: 200,
  retryAfterMs: null,
  excerpt: null,
  startedAtMs: START_MS,
  endedAtMs: START_MS,
};

/** Creates a dispatcher that sends the scenario's claims as node `n1` in its first incarnation. */
export function createDispatcherHarness(
  scenario: Scenario,
  clock: Clock = systemClock,
  lease: Lease = { isHeld: true, renewIfNeeded: () => true, acquire: async () => true },
  tokens?: SenderTokens,
): DispatcherHarness {
  const sends: RecordedSend[] = [];
  const reports: AttemptReport[] = [];
  const withheld: string[] = [];
  const cancelled: string[] = [];
  const ended: number[] = [];
  const counters = { failingReports: 0 };
  const { state } = scenario;
  const self = { nodeId: 'n1', incarnation: 1, instance: 'i1' };
  state.putMeta({ ...state.meta(), nodes: { n1: { instance: 'i1', incarnation: 1, startedAtMs: START_MS } } });
  const projection: Partial<Projection> = {
    entities: state,
    findMissing: () => [],
    openClaims: async (after): Promise<readonly RunRef[]> =>
      after === null ? [{ taskId: scenario.taskId, run: 1 }] : [],
    readExecution: async (taskId, run) => state.execution(taskId, run),
  };
  const sending = new Dispatcher({
    projection: projection as Projection,
    replica: {
      core: { configuration: {}, role: { context: { term: 1 } } },
      wake: () => setImmediate(() => sending.afterTurn()),
    } as unknown as Replica,
    sender: {
      send: (
        request: CallbackRequest,
        mayStillSend: () => boolean,
        settled: RecordedSend['settled'],
        waited: WaitListener,
      ) => sends.push({ request, mayStillSend, settled, waited }),
      withhold: (key: string) => withheld.push(key),
      cancel: (key: string) => cancelled.push(key),
    } as unknown as Sender,
    clock,
    self,
    lease,
    tokens,
    health: createHealthyTargetDeps().health,
    planner: schedulePlanner,
    identity: { clusterId: 'c1' } as never,
    async report(report) {
      reports.push(report);
      if (counters.failingReports > 0) {
        counters.failingReports -= 1;
        return false;
      }
      scenario.outcome(report.run, report.outcome);
      return true;
    },
    onRequestEnded: (_taskId, run) => void ended.push(run),
    failed: (error) => assert.fail(error),
  });
  return Object.assign(counters, { sending, sends, reports, withheld, cancelled, ended });
}
