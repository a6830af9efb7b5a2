import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Scheduler } from '../../src/node/scheduler/scheduler.ts';
import { CommandHandler } from '../../src/node/service/command-handler.ts';
import { createRandom } from '../../src/sim/random.ts';
import type { EntityStore } from '../../src/tasks/entities.ts';
import type { TaskEvent } from '../../src/tasks/evolve/event.ts';
import { applyEntry, buildRunEntityRefs } from '../../src/tasks/log/entry.ts';
import { deepFreeze, isFreezeViolation } from '../support/deep-freeze.ts';
import { SchedulerSimulator } from '../support/scheduler-simulator.ts';
import { draft, Scenario, START_MS } from '../tasks/scenario.ts';
import { createMemoryStateDisk, openMemoryProjection } from './memory/memory-projection.ts';
import { NodeProcess } from './nodes/node-process.ts';
import { simulateNodes } from './nodes/simulate-nodes.ts';
import { startSimulatedCluster } from './simulated-cluster.ts';
import { createManualClock } from './year/manual-clock.ts';

type Claim = Extract<TaskEvent, { type: 'ExecutionClaimed' }>;
type Select = (state: EntityStore, event: Claim) => object | undefined;

const READ_ONLY = /Cannot assign to read only property/;

const TARGETS: Record<string, Select> = {
  'a task': (state, { taskId }) => state.task(taskId),
  'a nested field': (state, { taskId }) => state.task(taskId)?.definition.callback,
  'a run': (state, { taskId, run }) => state.execution(taskId, run),
  'an event': (_, event) => event,
};

/** Assigns the values that the object already has, so that only freezing can detect the write. */
const rewrite = (target: object = {}): object => Object.assign(target, { ...target });

/** Injects a bug: schedulers call `write` for each claim that is applied. */
function onClaim(t: TestContext, write: (event: Claim) => void): void {
  const { onApplied } = Scheduler.prototype;
  t.mock.method(Scheduler.prototype, 'onApplied', function (this: Scheduler, ...args: Parameters<typeof onApplied>) {
    for (const event of args[0].pairs.flatMap(({ events }) => events))
      if (event.type === 'ExecutionClaimed') write(event);
    onApplied.apply(this, args);
  });
}

for (const [name, select] of Object.entries(TARGETS)) {
  test(`a write to ${name} fails the simulation of nodes`, async (t) => {
    const starts = t.mock.method(NodeProcess.prototype, 'start').mock;
    onClaim(t, (event) => {
      for (const call of starts.calls) {
        const { projection } = call.this as NodeProcess;
        const isLoaded = projection.findMissing(buildRunEntityRefs(event.taskId, event.run)).length === 0;
        if (isLoaded) rewrite(select(projection.entities, event));
      }
    });
    const { failure } = await simulateNodes({ seed: 1, steps: 5_000 });
    assert.match(failure?.message ?? '', READ_ONLY);
  });

  test(`a write to ${name} fails a simulated cluster`, async (t) => {
    const clock = createManualClock(START_MS);
    const cluster = startSimulatedCluster(['n1'], clock);
    while (cluster.leader() === undefined) await clock.advance(100);
    const leader = cluster.leader();
    assert.ok(leader);
    onClaim(t, (event) => rewrite(select(leader.state.entities, event)));
    void leader.node.submit(
      { type: 'CreateTask', draft: draft({ schedule: 'now' }), idempotency: null },
      { by: 'test' },
    );
    await assert.rejects(clock.advance(1_000), READ_ONLY);
  });

  test(`a write to ${name} fails the scheduler simulator`, (t) => {
    const world = new SchedulerSimulator({ respond: () => 200 });
    onClaim(t, (event) => rewrite(select(world.state, event)));
    world.create({ schedule: 'now' });
    assert.throws(() => world.advance(1_000), READ_ONLY);
  });

  test(`a write to ${name} throws in a scenario`, () => {
    const given = new Scenario().create().after(60_000);
    given.claim();
    const event = given.entries.at(-1)?.pairs[0]?.events[0];
    assert.ok(event?.type === 'ExecutionClaimed');
    assert.throws(() => rewrite(select(given.state, event)), READ_ONLY);
  });
}

test('a write in a forwarded request fails the simulation, although the leader survives it', async (t) => {
  const { task } = new Scenario().create();
  const { submit } = CommandHandler.prototype;
  t.mock.method(
    CommandHandler.prototype,
    'submit',
    function (this: CommandHandler, ...args: Parameters<typeof submit>) {
      const [, , rpcId] = args;
      if (rpcId !== null) rewrite(task);
      return submit.apply(this, args);
    },
  );
  const { failure } = await simulateNodes({ seed: 1, steps: 5_000 });
  assert.match(failure?.message ?? '', /RPC request failed.*read only property/);
});

test('a task that is rebuilt from its rows is frozen after an eviction, a restart and a snapshot', async () => {
  const { entries, taskId } = new Scenario().create();
  for (const cause of ['eviction', 'restart', 'snapshot']) {
    const evictionRandom = { ...createRandom(1, 'evictions'), chance: () => cause === 'eviction' };
    const options = { disk: createMemoryStateDisk(), evictionRandom, freeze: deepFreeze };
    let projection = openMemoryProjection(options);
    for (const entry of entries) applyEntry(projection.entities, entry);
    projection.markApplied(1);
    const original = projection.entities.task(taskId);
    await projection.copyTo('copy');
    if (cause === 'restart') projection = openMemoryProjection(options);
    if (cause === 'snapshot') await projection.replaceWith('copy');
    const rebuilt = projection.entities.task(taskId);
    assert.notEqual(rebuilt, original, cause);
    assert.throws(() => rewrite(rebuilt?.definition), READ_ONLY, cause);
  }
});

test('every kind of write is recognized, also below a shallowly frozen object', () => {
  const { runs } = deepFreeze(Object.freeze({ runs: [2, 1] }));
  for (const write of [
    () => runs.push(3),
    () => runs.pop(),
    () => runs.sort(),
    () => runs.splice(0, 1),
    () => runs.shift(),
  ])
    assert.throws(write, ({ message }: Error) => isFreezeViolation(message));
});

test('collections that freezing would not protect are rejected', () => {
  for (const field of [new Map(), new Set(), new Uint8Array(1)])
    assert.throws(() => deepFreeze({ field }), /must be plain data/);
});
