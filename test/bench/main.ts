import { benchAging } from './aging.ts';
import { benchBacklog } from './backlog.ts';
import { benchBlocking } from './blocking.ts';
import { benchCore } from './core.ts';
import { benchCreate } from './create.ts';
import { benchDependencies } from './dependencies.ts';
import { benchHistory } from './history.ts';
import { benchHosts } from './hosts.ts';
import { benchIdle } from './idle.ts';
import { benchJobCpu } from './job-cpu.ts';
import { benchLateness } from './lateness.ts';
import { benchLookAhead } from './look-ahead.ts';
import { benchMillion } from './million.ts';
import { benchPeers } from './peers.ts';
import { benchRecovery } from './recovery.ts';
import { benchLedger, benchReport } from './report.ts';
import { benchRequests } from './requests.ts';
import { benchRetries, TOPOLOGY_FLAGS } from './retries.ts';
import { benchScale } from './scale.ts';
import { benchSchedule } from './schedule.ts';
import { benchSoak } from './soak.ts';
import { benchTracing } from './tracing.ts';
import { benchWorkers } from './workers.ts';

/**
 * `npm run bench` runs all benchmarks, and `npm run bench -- create` runs one. Each figure is printed with a reference:
 * an upper bound measured in the same run, or a goal. `npm run bench -- peers --bulk` prints only the rows about bulk
 * creation. All arguments after `aging`, `backlog`, `hosts`, `idle`, `job-cpu`, `requests`, `scale`, `soak` or `workers` go to
 * that benchmark. `--one-node` and `--three-nodes` select the topology of `retries`, and `peers` accepts the first.
 */
const ONLY_BULK_FLAG = '--bulk';
const args = process.argv.slice(2);
const WITH_OPTIONS = ['aging', 'backlog', 'hosts', 'idle', 'job-cpu', 'requests', 'scale', 'soak', 'workers'];
const optionsIndex = args.findIndex((arg) => WITH_OPTIONS.includes(arg)) + 1;
const options = optionsIndex > 0 ? args.splice(optionsIndex) : [];
const optionsOf = (name: string): readonly string[] => (args.at(-1) === name ? options : []);
const benches: Readonly<Record<string, () => void | Promise<void>>> = {
  // Its import starts to count function calls, which would slow down the other benchmarks.
  counts: async () => (await import('./counts.ts')).benchCounts(),
  core: benchCore,
  schedule: benchSchedule,
  blocking: benchBlocking,
  create: benchCreate,
  lateness: () => benchLateness(false),
  'disturbed-lateness': () => benchLateness(true),
  'look-ahead': benchLookAhead,
  million: benchMillion,
  aging: () => benchAging(optionsOf('aging')),
  dependencies: benchDependencies,
  history: benchHistory,
  hosts: () => benchHosts(optionsOf('hosts')),
  idle: () => benchIdle(optionsOf('idle')),
  backlog: () => benchBacklog(optionsOf('backlog')),
  retries: () => benchRetries(args),
  peers: () => benchPeers(args.includes(ONLY_BULK_FLAG), args.includes('--one-node')),
  recovery: benchRecovery,
  report: benchReport,
  ledger: benchLedger,
  requests: () => benchRequests(optionsOf('requests')),
  scale: () => benchScale(optionsOf('scale')),
  soak: () => benchSoak(optionsOf('soak')),
  tracing: benchTracing,
  'job-cpu': () => benchJobCpu(optionsOf('job-cpu')),
  workers: () => benchWorkers(optionsOf('workers')),
};

const selected = args.filter((arg) => arg !== ONLY_BULK_FLAG && !TOPOLOGY_FLAGS.includes(arg));
const unknown = selected.filter((name) => !(name in benches));
if (unknown.length > 0) {
  console.error(`no bench is called ${unknown.join(', ')}; there are ${Object.keys(benches).join(', ')}`);
  process.exitCode = 2;
} else {
  for (const [name, run] of Object.entries(benches)) {
    if (selected.length > 0 && !selected.includes(name)) continue;
    console.log(`## ${name}`);
    await run();
  }
}
