import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { InstanceId } from '../../src/raft/types.ts';
import { createSimulatedClock } from '../../src/sim/clock.ts';
import type { FailingDisk } from '../../src/sim/disk.ts';
import { createEventQueue } from '../../src/sim/event-queue.ts';
import type { AnyHost } from '../../src/sim/faulty-world.ts';
import { Host } from '../../src/sim/host.ts';
import { pingPeer } from '../../src/sim/peer-ping.ts';
import type { HostedProcess } from '../../src/sim/process.ts';
import { createRandom } from '../../src/sim/random.ts';

/** Counts how many of 200 probes wrongly report a running host as absent. */
function countFalseAbsences(isHealed: boolean): number {
  const queue = createEventQueue();
  let count = 0;
  const process: HostedProcess = {
    role: 'follower',
    unreachable() {},
    absent() {
      count += 1;
    },
  };
  const disk: FailingDisk = { stalledUntilMs: 0, failing: null };
  const hosts = [0, 1].map((number): AnyHost => new Host(number, queue, createSimulatedClock(queue), disk));
  for (const host of hosts) {
    host.instance = 'i1' as InstanceId;
    host.process = process;
  }
  const [host, other] = hosts;
  assert.ok(host !== undefined && other !== undefined);
  const random = createRandom(1, 'looking');
  for (let times = 0; times < 200; times += 1) pingPeer({ hosts, isHealed }, host, other.member, random);
  while (queue.step());
  return count;
}

test('the simulated liveness probe falsely reports a running host as absent only while faults are being injected', () => {
  assert.ok(countFalseAbsences(false) > 0);
  assert.equal(countFalseAbsences(true), 0);
});
