import assert from 'node:assert/strict';
import { createRandom } from '../../src/sim/random.ts';
import type { TaskEvent } from '../../src/tasks/evolve/event.ts';
import { decodeEntry } from '../../src/tasks/log/entry-codec.ts';
import type { NoteRecord, TracedEntry, TraceRecord } from '../../src/trace/format.ts';
import { Sandbox } from '../../src/ui/sandbox/sandbox.ts';
import { encodeScenarioLink, type SandboxActionKind } from '../../src/ui/sandbox/scenario.ts';
import { randomizedTest, seedsOfSuite } from '../support/randomized.ts';

/** Checks the delivery guarantee of the sandbox against its Raft trace, over random sequences of user actions. */

const SEEDS = seedsOfSuite(60, 300);
const MOVES = 120;
const STEPS_MAX = 2_000;
const FAULTS: readonly SandboxActionKind[] = ['stop', 'stop', 'cut', 'cut', 'slow'];
const REPAIRS = ['start', 'reconnect', 'restoreDisk'] as const;

/** Plays random actions, then repairs only two of the three nodes and runs until the cluster is idle. */
function playRandomScenario(seed: number): Sandbox {
  const random = createRandom(seed, 'visitor');
  const sandbox = new Sandbox({ seed, actions: [] });
  const repair = (node: number): void => {
    for (const what of REPAIRS) sandbox.act(what, node);
  };
  for (let move = 0; move < MOVES; move += 1) {
    const draw = random.next();
    if (draw < 0.07) sandbox.act('schedule', random.below(3));
    else if (draw < 0.14) sandbox.act(random.pick(FAULTS), random.below(3));
    else if (draw < 0.23) repair(random.below(3));
    else sandbox.next();
  }
  const skipped = random.below(3);
  for (const node of [0, 1, 2]) if (node !== skipped) repair(node);
  for (let steps = 0; !sandbox.isAtEnd; steps += 1) {
    assert.ok(steps < STEPS_MAX, `seed ${seed}: the cluster never becomes idle`);
    sandbox.next();
  }
  return sandbox;
}

/** Rebuilds the committed log from the Raft steps of a trace, without the task state of the sandbox. */
class CommittedLog {
  readonly events: TaskEvent[] = [];
  readonly #logs = new Map<string, Map<number, TracedEntry>>();
  readonly #data = new Map<string, string>();
  #commitIndex = 0;

  add(line: TraceRecord): void {
    if (line.what !== 'step') return;
    const log = this.#logs.get(line.node) ?? new Map<number, TracedEntry>();
    this.#logs.set(line.node, log);
    for (const entry of line.wrote ?? []) {
      log.set(entry.index, entry);
      if (entry.kind === 'events' && entry.data !== undefined)
        this.#data.set(`${entry.index}/${entry.term}`, entry.data);
    }
    while (this.#commitIndex < line.commit) {
      this.#commitIndex += 1;
      const data = this.#data.get(`${this.#commitIndex}/${log.get(this.#commitIndex)?.term}`);
      const decoded = data === undefined ? null : decodeEntry(data);
      if (decoded?.ok === true) this.events.push(...decoded.value.pairs.flatMap(({ events }) => events));
    }
  }

  /** Returns the committed events of the task with this name. */
  eventsOf(name: unknown): readonly TaskEvent[] {
    const created = this.events.find((event) => event.type === 'TaskCreated' && event.definition.name === name);
    if (created?.type !== 'TaskCreated') return [];
    return this.events.filter((event) => 'taskId' in event && event.taskId === created.taskId);
  }
}

function assertClaimed(log: CommittedLog, { node, atMs, says }: NoteRecord, where: string): void {
  const events = log.eventsOf(says?.task);
  const claims = events.filter((event) => event.type === 'ExecutionClaimed' || event.type === 'AttemptClaimed');
  const claim = claims.find(({ attempt }) => attempt === says?.attempt);
  assert.equal(claim?.nodeId, node, `${where}: a committed claim names the sender`);
  const [first] = claims;
  assert.ok(first?.type === 'ExecutionClaimed' && first.scheduledAtMs <= atMs, `${where}: the task is due`);
  assert.equal(says?.webhookId, first.executionId, `${where}: all attempts have the same webhook-id`);
}

randomizedTest('sandbox nodes send only committed claims, and deliver every task once a majority is available', (t) => {
  const totals = { delivered: 0, duplicated: 0, released: 0, timedOut: 0 };
  for (const seed of SEEDS) {
    const sandbox = playRandomScenario(seed);
    const where = encodeScenarioLink(sandbox.scenario, 'test');
    const log = new CommittedLog();
    const sent = new Set<string>();
    for (const line of sandbox.lines) {
      log.add(line);
      if (line.what !== 'note') continue;
      if (line.kind === 'task is created') assert.notDeepEqual(log.eventsOf(line.says?.task), [], where);
      if (line.kind === 'callback timed out') totals.timedOut += 1;
      if (line.kind !== 'callback sent') continue;
      assertClaimed(log, line, where);
      const attempt = `${line.says?.webhookId}/${line.says?.attempt}`;
      assert.ok(!sent.has(attempt), `${where}: each claim is sent at most once`);
      sent.add(attempt);
    }
    const tasks = log.events.flatMap((event) => (event.type === 'TaskCreated' ? [event.definition.name] : []));
    assert.deepEqual(sandbox.deliveries.map(({ task }) => task).sort(), tasks.sort(), where);
    for (const { task, count } of sandbox.deliveries) {
      const types = log.eventsOf(task).map(({ type }) => type);
      const interrupted = types.filter((type) => type === 'AttemptLost' || type === 'AttemptFailed').length;
      assert.equal(types.at(-1), 'ExecutionSucceeded', `${where}: ${task}`);
      assert.ok(count <= 1 + interrupted, `${where}: ${task} is repeated only after an interrupted attempt`);
      totals.delivered += 1;
      totals.duplicated += count - 1;
      totals.released += types.filter((type) => type === 'AttemptLost').length;
    }
  }
  t.diagnostic(JSON.stringify(totals));
  for (const [name, total] of Object.entries(totals)) assert.ok(total > 0, `no scenario covers "${name}"`);
});
