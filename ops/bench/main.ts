import { benchBacklog } from './backlog.ts';
import { benchCore } from './core.ts';
import { benchCounts } from './counts.ts';
import { benchCreate } from './create.ts';
import { benchLateness } from './lateness.ts';
import { benchMillion } from './million.ts';
import { benchPeers } from './peers.ts';
import { benchRecovery } from './recovery.ts';
import { benchRetries, TOPOLOGY_FLAGS } from './retries.ts';
import { benchSchedule } from './schedule.ts';
import { benchTracing } from './tracing.ts';
import { benchWorkers } from './workers.ts';

/**
 * `npm run bench` runs all benches, `npm run bench -- create` only one. Each figure is printed with something to
 * compare it with: an upper bound measured in the same run, or a goal. `npm run bench -- peers --bulk` prints only the
 * rows about tasks that are created in bulk. All arguments after `backlog` belong to that bench.
 * `--one-node` and `--three-nodes` select the topology of `retries`.
 */
const ONLY_BULK = '--bulk';
const args = process.argv.slice(2);
const backlogArgs = args.includes('backlog') ? args.splice(args.indexOf('backlog') + 1) : [];
const benches: Readonly<Record<string, () => void | Promise<void>>> = {
  counts: benchCounts,
  core: benchCore,
  schedule: benchSchedule,
  create: benchCreate,
  lateness: () => benchLateness(),
  million: () => benchMillion(),
  backlog: () => benchBacklog(backlogArgs),
  retries: () => benchRetries(args),
  peers: () => benchPeers(process.argv.includes(ONLY_BULK)),
  recovery: benchRecovery,
  tracing: benchTracing,
  workers: benchWorkers,
};

const asked = args.filter((word) => word !== ONLY_BULK && !TOPOLOGY_FLAGS.includes(word));
const unknown = asked.filter((name) => !(name in benches));
if (unknown.length > 0) {
  console.error(`no bench is called ${unknown.join(', ')}; there are ${Object.keys(benches).join(', ')}`);
  process.exitCode = 2;
} else {
  for (const [name, run] of Object.entries(benches)) {
    if (asked.length > 0 && !asked.includes(name)) continue;
    console.log(`## ${name}`);
    await run();
  }
}
