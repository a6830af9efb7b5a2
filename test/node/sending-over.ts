import assert from 'node:assert/strict';
import { type Clock, systemClock } from '../../src/clock.ts';
import type { CallbackOutcome, CallbackRequest } from '../../src/dispatch/callback.ts';
import type { Sender } from '../../src/dispatch/sender.ts';
import { schedulePlanner } from '../../src/node/due/schedule-planner.ts';
import type { AttemptReport } from '../../src/node/log/peer-notes.ts';
import type { Replica } from '../../src/node/log/replica.ts';
import { type Lease, Sending } from '../../src/node/sending/sending.ts';
import type { Projection, RunRef } from '../../src/store/state/projection.ts';
import { type Scenario, START_MS } from '../tasks/scenario.ts';
import { healthyTargets } from './due/healthy-targets.ts';

export interface Given {
  readonly request: CallbackRequest;
  readonly mayStillSend: () => boolean;
  readonly settled: (outcome: CallbackOutcome) => void;
}

export interface SendingOver {
  readonly sending: Sending;
  readonly given: readonly Given[];
  readonly reports: readonly AttemptReport[];
  readonly withheld: readonly string[];
  /** Runs that have freed their place at the target. */
  readonly ended: readonly number[];
  /** This many reports are refused, because there is no leader. */
  leaderless: number;
}

/** The answer of a target that accepts the callback. */
export const ANSWERED: Extract<CallbackOutcome, { kind: 'response' }> = {
  kind: 'response',
  status: 200,
  retryAfterMs: null,
  excerpt: null,
  startedAtMs: START_MS,
  endedAtMs: START_MS,
};

/** A node that sends the claims of the scenario: `n1` in its first incarnation. */
export function sendingOver(
  scenario: Scenario,
  clock: Clock = systemClock,
  lease: Lease = { isHeld: true, keep: () => true, acquire: async () => true },
): SendingOver {
  const given: Given[] = [];
  const reports: AttemptReport[] = [];
  const withheld: string[] = [];
  const ended: number[] = [];
  const world = { leaderless: 0 };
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
  const sending = new Sending({
    projection: projection as Projection,
    replica: {
      core: { role: { context: { term: 1 } } },
      wake: () => setImmediate(() => sending.turned()),
    } as unknown as Replica,
    sender: {
      send: (request: CallbackRequest, mayStillSend: () => boolean, settled: Given['settled']) =>
        given.push({ request, mayStillSend, settled }),
      withhold: (key: string) => withheld.push(key),
      cancel() {},
    } as unknown as Sender,
    clock,
    self,
    lease,
    health: healthyTargets().health,
    planner: schedulePlanner,
    identity: { clusterId: 'c1' } as never,
    async report(report) {
      reports.push(report);
      if (world.leaderless > 0) {
        world.leaderless -= 1;
        return false;
      }
      scenario.outcome(report.run, report.outcome);
      return true;
    },
    ended: (_taskId, run) => void ended.push(run),
    failed: (error) => assert.fail(error),
  });
  return Object.assign(world, { sending, given, reports, withheld, ended });
}
