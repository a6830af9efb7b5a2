import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createSimulatedClock } from '../../../src/sim/clock.ts';
import { createEventQueue } from '../../../src/sim/event-queue.ts';
import { Host } from '../../../src/sim/host.ts';
import { NodeDisk } from './node-disk.ts';
import type { NodeHost, NodeProcess } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';
import { watchReadiness } from './readiness-checker.ts';

/** Runs the checker on a node that stays ready while the cluster commits an entry without it. */
function checkWithPauses(pauses: readonly (readonly [fromMs: number, untilMs: number])[]): void {
  const queue = createEventQueue();
  const host: NodeHost = new Host(0, queue, createSimulatedClock(queue), new NodeDisk('i1' as NodeHost['instance']));
  const node = { health: () => ({ ready: true }) };
  host.process = { role: 'leader', node, projection: { appliedIndex: 0 } } as unknown as NodeProcess;
  const committed = { index: 0 };
  watchReadiness({ queue, hosts: [host], committed, check: (run: () => void) => run() } as unknown as NodeWorld);
  for (const [fromMs, untilMs] of pauses) {
    queue.after(fromMs, () => host.pause());
    queue.after(untilMs, () => host.resume());
  }
  queue.after(2_000, () => {
    committed.index = 1;
  });
  while (queue.nowMs < 15_000) queue.step();
}

test('the readiness checker rejects a node that stays ready after a long process pause without catching up', () => {
  assert.throws(() => checkWithPauses([[1_010, 11_010]]), /n1 is ready with 0 of 1 entries/);
});

test('the readiness checker detects a long pause even if a short one follows before the next poll', () => {
  const long = [1_010, 11_010] as const;
  assert.throws(() => checkWithPauses([long, [11_020, 11_400]]), /n1 is ready with 0 of 1 entries/);
});

test('the readiness checker does not mistake many short pauses for a long one', () => {
  checkWithPauses(Array.from({ length: 40 }, (_, at) => [1_010 + at * 250, 1_255 + at * 250]));
});
