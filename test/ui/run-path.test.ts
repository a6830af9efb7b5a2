import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AnyStateMachine, transition } from 'xstate';
import { attemptMachine } from '../../machines/attempt.ts';
import { executionMachine } from '../../machines/execution.ts';
import { serializeJson } from '../../src/api/http/responses/raw-json.ts';
import { toExecutionJson } from '../../src/api/http/responses/task-json.ts';
import { CALLBACK_ERROR_CODES } from '../../src/node/delivery/http/callback.ts';
import type { TaskDraft } from '../../src/tasks/decide/command.ts';
import { RETAINED_ATTEMPTS_MAX } from '../../src/tasks/limits.ts';
import type { Attempt } from '../../src/ui/api/responses.ts';
import { deriveAttemptPath, deriveRunPath } from '../../src/ui/debugger/statechart/run-path.ts';
import type { Transition } from '../../src/ui/debugger/statechart/transition.ts';
import { errorOutcome, JOB_ACCEPTED, jobReport, responseOutcome, Scenario } from '../tasks/scenario.ts';

const MINUTE_MS = 60_000;
const RETRY = { attempts: 2, backoffMs: 1_000, backoffMaxMs: 1_000 };

/** Sends the events to the real machine, and returns its final state. */
function replay(machine: AnyStateMachine, initial: string, path: readonly Transition[]): string {
  let state = initial;
  for (const { event, from, to } of path) {
    const snapshot = machine.resolveState({ value: state, context: undefined });
    assert.equal(from, state);
    assert.ok(snapshot.can({ type: event }), `${state} does not accept ${event}`);
    state = transition(machine, snapshot, { type: event })[0].value;
    assert.equal(to, state);
  }
  return state;
}

function derive(given: Scenario) {
  return deriveRunPath(JSON.parse(serializeJson(toExecutionJson(given.run(1)))), given.task.definition.completion);
}

function assertEvents(given: Scenario, expected: string): void {
  const { path, current } = derive(given);
  assert.equal(path.map(({ event }) => event).join(' '), expected);
  assert.equal(replay(executionMachine, 'due', path), current);
}

function claimRun(changes: Partial<TaskDraft> = {}): Scenario {
  const given = new Scenario().create({ retry: RETRY, ...changes }).after(MINUTE_MS);
  assert.ok(given.claim());
  return given;
}

test('the path of a run follows its attempts', () => {
  const given = claimRun();
  assertEvents(given, 'CLAIM');
  given.outcome(1, responseOutcome(503));
  assertEvents(given, 'CLAIM RETRY');
  given.after(1_000).claimAttempt(1);
  given.outcome(1, { kind: 'lost' });
  given.after(1_000).claimAttempt(1);
  given.outcome(1, { kind: 'withheld', changed: true });
  given.after(1_000).claimAttempt(1);
  given.outcome(1, responseOutcome(200));
  assertEvents(given, 'CLAIM RETRY CLAIM LOSE CLAIM RELEASE CLAIM SUCCEED');
});

test('a preclaimed run starts with HOLD', () => {
  const given = new Scenario().create().after(MINUTE_MS - 500);
  assert.ok(given.claim(1_000));
  assertEvents(given, 'HOLD FALL_DUE');
  given.after(500).outcome(1, responseOutcome(200));
  assertEvents(given, 'HOLD SUCCEED');
});

test('an asynchronous job passes through running', () => {
  const given = claimRun({ completion: 'report' });
  given.outcome(1, JOB_ACCEPTED);
  assertEvents(given, 'CLAIM AWAIT');
  given.job(1, jobReport('succeeded'));
  assertEvents(given, 'CLAIM AWAIT SUCCEED');
});

test('an attempt that is closed with its run is not shown as a lost node', () => {
  const cancelled = claimRun();
  assert.equal(cancelled.when({ type: 'CancelTask', version: null }), null);
  assertEvents(cancelled, 'CLAIM CANCEL');
  const doubted = claimRun({ delivery: 'at_most_once' });
  doubted.outcome(1, errorOutcome(true));
  assertEvents(doubted, 'CLAIM DOUBT');
  const lost = claimRun();
  lost.outcome(1, { kind: 'lost' });
  lost.after(1_000).when({ type: 'CancelTask', version: null });
  assertEvents(lost, 'CLAIM LOSE CANCEL');
});

test('a dead letter that is retried manually passes through failed', () => {
  const given = claimRun();
  given.outcome(1, responseOutcome(404));
  assertEvents(given, 'CLAIM FAIL');
  given.after(1_000).when({ type: 'RetryRun', run: 1, version: null });
  assertEvents(given, 'CLAIM FAIL REVIVE');
});

test('a dead letter that a repair has replaced has failed before it was cancelled', () => {
  const given = claimRun();
  given.outcome(1, responseOutcome(404));
  const repaired = toExecutionJson({ ...given.run(1), state: 'cancelled', countsAs: 'failed', isRepaired: true });
  const { path, current } = deriveRunPath(JSON.parse(serializeJson(repaired)));
  assert.equal(path.map(({ event }) => event).join(' '), 'CLAIM FAIL REPAIR');
  assert.equal(replay(executionMachine, 'due', path), current);
});

test('the path distinguishes a manual retry from an automatic one', () => {
  const given = claimRun();
  given.outcome(1, responseOutcome(500));
  given.after(100).when({ type: 'RetryWaiting', version: null });
  assertEvents(given, 'CLAIM RETRY REVIVE');
  const exhausted = claimRun({ retry: { ...RETRY, attempts: 1 } });
  exhausted.outcome(1, responseOutcome(500));
  exhausted.after(1_000).when({ type: 'RetryRun', run: 1, version: null });
  exhausted.claimAttempt(1);
  exhausted.outcome(1, responseOutcome(200));
  assertEvents(exhausted, 'CLAIM FAIL REVIVE CLAIM SUCCEED');
});

test('the path is partial once the oldest attempts are dropped', () => {
  const given = claimRun();
  for (let count = 0; count < RETAINED_ATTEMPTS_MAX; count += 1) {
    assert.equal(derive(given).isPartial, false);
    given.outcome(1, { kind: 'lost' });
    given.after(1_000).claimAttempt(1);
  }
  const { path, isPartial } = derive(given);
  assert.equal(isPartial, true);
  assert.equal(replay(executionMachine, 'waiting', path), 'attempting');
});

test('every result of a request has a path through the attempt machine', () => {
  const attempt = (fields: Partial<Attempt>) => ({ result: 'failed', status: null, error: null, ...fields }) as Attempt;
  assert.equal(replay(attemptMachine, 'waiting', deriveAttemptPath(attempt({ status: 500 }))?.path ?? []), 'responded');
  assert.deepEqual(
    deriveAttemptPath(attempt({ error: 'token_rejected' })),
    deriveAttemptPath(attempt({ status: 401 })),
  );
  for (const error of CALLBACK_ERROR_CODES.filter((code) => code !== 'token_rejected')) {
    const derived = deriveAttemptPath(attempt({ error }));
    assert.equal(derived?.current, 'failed', error);
    if (error.startsWith('mail_')) assert.deepEqual(derived.path, []);
    else assert.match(replay(attemptMachine, 'waiting', derived.path), /^(failed|requesting)$/);
  }
  assert.equal(deriveAttemptPath(attempt({ result: 'withheld' }))?.current, 'withheld');
  for (const result of ['open', 'lost'] as const) assert.equal(deriveAttemptPath(attempt({ result })), null);
});
