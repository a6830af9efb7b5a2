import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { machines } from '../../machines/all.ts';
import { iterateTransitions } from '../../machines/chart.ts';
import { createHostedActor, providedGuard, step } from '../../machines/host.ts';
import { toActorClock } from '../../src/lib/base/clock.ts';
import { createSteppedClock } from '../support/stepped-clock.ts';

const mapValues = (record, map) => Object.fromEntries(Object.keys(record).map((key) => [key, map(key)]));

/**
 * Runs a machine with steps that the test settles. An input is an event type, `true` or `false` (the current step
 * resolves to it), `error` (it rejects) or `timeout`. `facts` names the node's guards that hold.
 */
async function run(name, facts, inputs) {
  const { actors, actions, guards, delays } = machines[name].implementations;
  const clock = createSteppedClock(0);
  const steps = [];
  const log = [];
  const transitions = [];
  const machine = machines[name].provide({
    actors: mapValues(actors, (src) =>
      step((signal) => new Promise((resolve, reject) => steps.push({ src, signal, resolve, reject }))),
    ),
    actions: mapValues(actions, (action) => () => log.push(action)),
    guards: mapValues(guards, (guard) =>
      guards[guard] === providedGuard ? () => facts.includes(guard) : guards[guard],
    ),
    delays: mapValues(delays, () => 1),
  });
  const actor = createHostedActor(machine, {
    clock: toActorClock(clock),
    onTransition: (_, event, state) => transitions.push({ event, state }),
  });
  actor.subscribe({ error() {} });
  actor.start();
  for (const input of inputs) {
    const current = steps.findLast(
      ({ src, signal, isSettled }) => src !== 'runServices' && !signal.aborted && !isSettled,
    );
    if (input === 'timeout') clock.pass(1);
    else if (typeof input === 'string' && input !== 'error') actor.send({ type: input });
    else if (current !== undefined) {
      current.isSettled = true;
      if (input === 'error') current.reject(new Error('the step failed'));
      else current.resolve(input);
    }
    await setImmediate();
  }
  const running = steps.filter(({ signal, isSettled }) => !signal.aborted && !isSettled).map(({ src }) => src);
  return { snapshot: actor.getSnapshot(), transitions, log, running, timers: clock.timers };
}

const CASES = {
  'leader-term': [[]],
  shutdown: [[], ['isSingleNode'], ['hasFailed'], ['hasFailed', 'isSingleNode']],
  'state-repair': [[], ['isSingleNode']],
  'state-transfer': [[]],
  fencing: [[]],
};

describe('every path of a lifecycle machine', () => {
  for (const [name, factSets] of Object.entries(CASES))
    test(`the ${name} state machine: every transition is reachable, leaving a state cancels its work, and every path can end`, async () => {
      const { root, events } = machines[name];
      const inputs = [true, false, 'error', 'timeout', ...events.filter((type) => !type.startsWith('xstate.'))];
      const invokedIn = (state) => state.invoke.map(({ src }) => src);
      const taken = new Set();
      async function walk(facts, path, visited) {
        const { snapshot, transitions, running, timers } = await run(name, facts, path);
        const where = `${name} ${facts} ${path}`;
        for (const [at, { event, state }] of transitions.entries())
          taken.add(
            at === 0
              ? `${root.initial.target[0].key} always ${state}`
              : `${transitions[at - 1].state} ${event} ${state}`,
          );
        if (snapshot.status === 'error') return assert.equal(snapshot.error.message, 'the step failed', where);
        if (snapshot.status === 'done') return assert.deepEqual([running, timers], [[], 0], where);
        const state = root.states[snapshot.value];
        assert.deepEqual(
          running.filter((src) => ![...invokedIn(root), ...invokedIn(state)].includes(src)),
          [],
          where,
        );
        assert.equal(timers, state.after.length, where);
        if (visited.includes(state.key)) return;
        for (const input of inputs) await walk(facts, [...path, input], [...visited, state.key]);
      }
      for (const facts of factSets) await walk(facts, [], []);
      const defined = Object.values(root.states)
        .filter(({ type }) => type !== 'final')
        .flatMap((state) => {
          const inherited = [...iterateTransitions(root)].filter(({ event }) => !state.transitions.has(event));
          return [...iterateTransitions(state), ...inherited].map(
            ({ event, transition }) => `${state.key} ${event} ${transition.target?.[0].key ?? state.key}`,
          );
        });
      assert.deepEqual(
        defined.filter((transition) => !taken.has(transition)),
        [],
      );
      assert.ok(defined.length >= 6);
    });
});

const statesOf = ({ transitions }) => transitions.map(({ state }) => state).join(' ');

test('a new leader starts the scheduler only after adopting in-flight runs, reclaiming lost nodes’ runs and checking deadlines', async () => {
  assert.deepEqual((await run('leader-term', [], [true, true, true])).log, []);
  const term = await run('leader-term', [], [true, true, true, true, 'CLAIMS_LOST', true, 'STOP']);
  assert.equal(statesOf(term), 'announcing adopting reclaiming checkingDeadlines active failingOver active ended');
  assert.deepEqual(term.log, ['startScheduler', 'stopScheduler']);
});

test('a graceful shutdown ends the leader’s term only after callbacks and result reports complete or time out', async () => {
  const inputs = ['timeout', true, true, true];
  assert.deepEqual((await run('shutdown', [], inputs)).log, ['announceDrain']);
  const shutdown = await run('shutdown', [], [...inputs, 'timeout', true, true, true]);
  assert.deepEqual(
    [shutdown.log, shutdown.snapshot.value],
    [['announceDrain', 'abandonResults', 'endTerm'], 'stopped'],
  );
});

test('a corrupt snapshot is salvaged on a single node, and fetched from a peer in a cluster', async () => {
  assert.equal(statesOf(await run('state-repair', ['isSingleNode'], [false])), 'restoring salvaging');
  assert.equal(statesOf(await run('state-repair', [], [false])), 'restoring fetching');
});

test('a shutdown cancels a state repair, unless the repaired state is already being installed', async () => {
  assert.equal((await run('state-repair', [], [true, 'STOP', true])).snapshot.value, 'stopped');
  assert.equal((await run('state-repair', [], [true, true, 'STOP', true])).snapshot.value, 'repaired');
});
