import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { isEnded } from '../../../src/tasks/evolve/evolve-execution.ts';
import { hasOpenAttempt } from '../../../src/tasks/execution.ts';
import { applyEntry, type LogDecision } from '../../../src/tasks/log/entry.ts';
import { isLaterTaskId, nextTaskId, parseTaskId, type TaskId } from '../../../src/tasks/task.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { InMemoryEntities } from '../in-memory-entities.ts';
import { draft, errorOutcome, JOB_ACCEPTED, jobReport, responseOutcome, Scenario, START_MS } from '../scenario.ts';

/** One step of a random history: the clock moves, and then a client, the leader or a sender acts. */
const step = fc.record({
  afterMs: fc.oneof(
    fc.integer({ min: -90_000, max: 90_000 }),
    fc.integer({ min: 0, max: 1_500 }),
    fc.constant(0),
    fc.constant(7_200_000),
  ),
  task: fc.nat(3),
  action: fc.oneof(
    fc.constantFrom(
      'create',
      'claim',
      'claim-ahead',
      'retry',
      'succeed',
      'fail',
      'gone',
      'lose',
      'withhold',
      'cut-off',
      'refuse-connection',
    ),
    fc.constantFrom('accept', 'accept', 'hear', 'report', 'report-failure', 'silent'),
    fc.constantFrom('pause', 'resume', 'cancel', 'run', 'rename', 'reschedule', 'restart'),
  ),
});
const AHEAD_MS = 3_000;
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

function play(history: readonly Step[]): Scenario {
  const scenario = new Scenario();
  const ids: TaskId[] = [];
  for (const { afterMs, task, action } of history) {
    scenario.after(afterMs);
    if (action === 'create' || ids.length === 0) {
      const schedule =
        ['* * * * * *', '* * * * *', '@every 7s', new Date(scenario.nowMs + 5_000).toISOString()][task] ?? '';
      scenario.create({
        schedule,
        delivery: task === 1 ? 'at_most_once' : 'at_least_once',
        retry: { attempts: 2, backoffMs: 100, backoffMaxMs: 500 },
      });
      ids.push(scenario.taskId);
      continue;
    }
    scenario.taskId = ids[task % ids.length] ?? scenario.taskId;
    const run = scenario.task.openRuns[0];
    const open = run !== undefined && hasOpenAttempt(scenario.run(run)) ? run : undefined;
    const job = run !== undefined && scenario.run(run).state === 'running' ? run : undefined;
    if (action === 'claim') scenario.claim();
    else if (action === 'claim-ahead') scenario.claim(AHEAD_MS);
    else if (action === 'retry' && run !== undefined) scenario.claimAttempt(run);
    else if (action === 'succeed' && open !== undefined) scenario.outcome(open, responseOutcome(200));
    else if (action === 'fail' && open !== undefined) scenario.outcome(open, responseOutcome(500));
    else if (action === 'accept' && open !== undefined) scenario.outcome(open, JOB_ACCEPTED);
    else if (action === 'hear' && job !== undefined) scenario.job(job, jobReport('running'));
    else if (action === 'report' && job !== undefined) scenario.job(job, jobReport('succeeded'));
    else if (action === 'report-failure' && job !== undefined) scenario.job(job, jobReport('failed'));
    else if (action === 'silent' && job !== undefined) scenario.job(job, { kind: 'silent' });
    else if (action === 'gone' && open !== undefined) scenario.outcome(open, responseOutcome(410));
    else if (action === 'lose' && open !== undefined) scenario.outcome(open, { kind: 'lost' });
    else if (action === 'withhold' && open !== undefined) scenario.outcome(open, { kind: 'withheld', changed: true });
    else if (action === 'cut-off' && open !== undefined) scenario.outcome(open, errorOutcome(true));
    else if (action === 'refuse-connection' && open !== undefined) scenario.outcome(open, errorOutcome(false));
    else if (action === 'pause') scenario.when({ type: 'PauseTask', version: null });
    else if (action === 'resume') scenario.when({ type: 'ResumeTask', version: null });
    else if (action === 'cancel') scenario.when({ type: 'CancelTask', version: null });
    else if (action === 'run') scenario.when({ type: 'RunTask', version: null });
    else if (action === 'rename') scenario.when({ type: 'UpdateTask', version: null, changes: { name: action } });
    else if (action === 'reschedule')
      scenario.when({
        type: 'UpdateTask',
        version: null,
        changes: { schedule: task % 2 === 0 ? '*/2 * * * *' : '*/2 * * * * *' },
      });
    else if (action === 'restart') {
      scenario.apply({
        requires: [],
        events: [{ type: 'NodeStarted', nodeId: 'n1', instance: 'i', incarnation: 2 }],
        by: 'node:n1',
      });
    }
  }
  return scenario;
}

const contents = (state: InMemoryEntities) => ({
  tasks: [...state.tasks.values()],
  executions: [...state.executions.values()],
  keys: [...state.keys.values()],
  meta: state.meta(),
});

randomizedTest('I4: replaying the log of any history rebuilds the same state', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80 }), (history) => {
      const scenario = play(history);
      const rebuilt = new InMemoryEntities();
      for (const entry of scenario.entries) applyEntry(rebuilt, entry);
      assert.deepEqual(contents(rebuilt), contents(scenario.state));
    }),
  );
});

randomizedTest('I7: after every log prefix, open runs match their task and ended runs have an end time', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80 }), (history) => {
      const { entries } = play(history);
      const state = new InMemoryEntities();
      const ends = new Map<string, string>();
      const fired = new Map<string, number>();
      for (const entry of entries) {
        applyEntry(state, entry);
        for (const task of state.tasks.values()) {
          const open = [...state.executions.values()].filter((run) => run.taskId === task.taskId && !isEnded(run));
          assert.deepEqual(open.map(({ run }) => run).sort(), [...task.openRuns].sort());
          assert.equal(task.finishedAtMs !== null, task.state === 'completed' || task.state === 'cancelled');
          if (task.state === 'scheduled')
            assert.ok(task.nextAtMs !== null || task.openRuns.length > 0, 'silently dead');
        }
        for (const [key, run] of state.executions) {
          assert.equal(run.endedAtMs !== null, isEnded(run), key);
          const isRunning = run.state === 'running';
          assert.equal(run.nextAttemptAtMs !== null, run.state === 'waiting' || isRunning, key);
          assert.equal(run.attempts.at(-1)?.result === 'open', hasOpenAttempt(run) || isRunning, key);
          if (isEnded(run)) assert.equal(ends.get(key) ?? run.state, run.state, 'a terminal state never changes');
          if (isEnded(run)) ends.set(key, run.state);
          const identity = `${run.taskId}@${run.scheduledAtMs}`;
          // A run that was claimed ahead and then withdrawn does not count as fired.
          if (run.state === 'cancelled' && fired.get(identity) === run.run) fired.delete(identity);
          else if (run.trigger === 'schedule' && run.state !== 'cancelled') {
            assert.equal(fired.get(identity) ?? run.run, run.run, 'one execution for each scheduled time');
            fired.set(identity, run.run);
          }
        }
      }
    }),
  );
});

/** Progress reports are exempt, because a target may repeat them any number of times. */
const isProgressReport = ({ requires, events }: LogDecision): boolean =>
  requires.some(({ type }) => type === 'job-open') && events.every(({ type }) => type === 'JobAwaited');

randomizedTest('I5: applying the same conditional write a second time fails its preconditions', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (history) => {
      const scenario = play(history);
      const before = contents(scenario.state);
      const folded = new InMemoryEntities();
      for (const entry of scenario.entries) {
        const done = applyEntry(folded, entry);
        // What had no effect the first time may be possible later.
        const conditional = entry.pairs.filter(
          (decision, at) => decision.requires.length > 0 && done[at]?.applied === true && !isProgressReport(decision),
        );
        const results = applyEntry(scenario.state, {
          ...entry,
          atMs: scenario.state.meta().logTimeMs,
          pairs: conditional,
        });
        for (const [at, result] of results.entries())
          assert.equal(result.applied, false, JSON.stringify(conditional[at]));
      }
      assert.deepEqual(contents(scenario.state), before);
    }),
  );
});

randomizedTest('task ids increase regardless of clock steps, and fit in 63 bits', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: -5_000, max: 5_000 }), { maxLength: 200 }), (steps) => {
      let nowMs = START_MS;
      let last = '0' as TaskId;
      for (const stepMs of steps) {
        nowMs += stepMs;
        const next = nextTaskId(last, nowMs, 0);
        assert.ok(isLaterTaskId(next, last));
        assert.equal(parseTaskId(next), next);
        last = next;
      }
    }),
  );
  let last = '0' as TaskId;
  for (let n = 0; n < 5_000; n += 1) {
    const next = nextTaskId(last, START_MS, 0);
    assert.ok(isLaterTaskId(next, last));
    last = next;
  }
  assert.equal(draft().name, null);
});
