import { sleep } from '../../../src/lib/base/clock.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import type { MemoryCluster } from '../../harness/memory-cluster.ts';
import { startSimulatedCluster } from '../simulated-cluster.ts';
import { createManualClock, type ManualClock } from '../year/manual-clock.ts';
import { checkDeletedJobs } from './deleted-jobs.ts';
import { SUBJECTS, SUBJECTS_WITHOUT_CRASHES } from './subjects.ts';
import { LATE_MS_MAX, UnreliableCaller } from './unreliable-caller.ts';

/**
 * Simulates clients whose requests are repeated, delayed and reordered on their way to the HTTP API, while nodes crash,
 * are cut off and hand over the leadership. Checks that all copies of a request take effect once (I15).
 */

export const FAULTS = ['crash', 'partition', 'transfer'] as const;
const CALLERS = 24;
const JOB_CALLERS = 4;
const DURATION_MS = 60_000;
/** The time in which every call must end once the faults have stopped. */
const SETTLE_MS_MAX = 240_000;

export interface RequestsReport {
  readonly violations: readonly string[];
  readonly counts: UnreliableCaller['counts'];
}

/** Without `sendsIds`, the clients are those of a release without request ids. */
export async function simulateRequests(seed: number, sendsIds = true): Promise<RequestsReport> {
  const clock = createManualClock(Date.UTC(2027, 5, 2));
  const network = createRandom(seed, 'network');
  const names = seed % 5 === 0 ? ['n1'] : ['n1', 'n2', 'n3'];
  const faultKinds = FAULTS.filter((one) =>
    one === 'crash' ? seed % 2 === 1 || names.length === 1 : names.length > 1,
  );
  const cluster = startSimulatedCluster(names, clock, undefined, ENTRY_VERSION, ENTRY_VERSION, {
    random: network.next,
    deliver: (run) => clock.setTimer(network.chance(0.05) ? network.between(5, 40) : network.between(0.2, 2), run),
  });
  const caller = new UnreliableCaller(cluster, clock, createRandom(seed, 'copies'), sendsIds);
  const untilMs = clock.nowMs() + DURATION_MS;
  const violations: string[] = [];
  let running = CALLERS + JOB_CALLERS;

  async function runCaller(name: string): Promise<void> {
    const random = createRandom(seed, name);
    const subject = random.pick(faultKinds.includes('crash') ? SUBJECTS : SUBJECTS_WITHOUT_CRASHES)(
      name,
      caller,
      random,
    );
    while (clock.nowMs() < untilMs) {
      await subject.change();
      await sleep(clock, random.pick([0, 0, 500]));
      if (random.chance(0.3)) await subject.check();
    }
    await sleep(clock, LATE_MS_MAX + 10_000);
    await subject.check();
  }
  const runJobCaller = (name: string) => checkDeletedJobs(name, caller, clock, createRandom(seed, name));
  for (let number = 0; number < CALLERS + JOB_CALLERS; number += 1)
    void (number < CALLERS ? runCaller : runJobCaller)(`caller-${number}`)
      .catch((error: unknown) => violations.push(`caller-${number}: ${String(error)}`))
      .finally(() => {
        running -= 1;
      });

  const faults = createRandom(seed, 'faults');
  while (clock.nowMs() < untilMs) {
    await clock.advance(faults.between(1_000, 8_000));
    await injectFault(faults.pick(faultKinds), cluster, clock, faults);
  }
  while (running > 0 && clock.nowMs() < untilMs + SETTLE_MS_MAX) await clock.advance(1_000);
  if (running > 0) violations.push(`${running} callers got no answer: ${JSON.stringify([...caller.pending])}`);
  violations.push(...cluster.failures.map(String));
  for (const node of cluster.nodes()) node.kill();
  await clock.advance(0);
  return { violations, counts: caller.counts };
}

export async function injectFault(
  fault: (typeof FAULTS)[number],
  cluster: MemoryCluster,
  clock: ManualClock,
  random: Random,
): Promise<void> {
  const victim = (random.chance(0.6) ? cluster.leader() : undefined) ?? random.pick(cluster.nodes());
  const others = cluster.nodes().filter((node) => node !== victim);
  if (fault === 'transfer') return void cluster.leader()?.node.transferTo(random.pick(others).nodeId);
  if (fault === 'crash') victim.kill();
  else
    for (const { self } of others) {
      cluster.network.cut(self, victim.self);
      if (random.chance(0.7)) cluster.network.cut(victim.self, self);
    }
  await clock.advance(random.between(100, 6_000));
  if (fault === 'crash') cluster.restart(victim.nodeId);
  cluster.network.heal();
}
