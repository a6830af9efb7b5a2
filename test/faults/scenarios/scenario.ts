import { type ChaosCluster, type ClusterOptions, openCluster } from '../../harness/chaos-cluster.ts';
import { sleep } from '../../harness/wait.ts';
import { type CheckResult, INCONCLUSIVE_MESSAGE, isInconclusive } from '../checker.ts';
import { createChaosClient } from '../client.ts';
import { runFinalCheck } from '../evidence.ts';
import { createFailoverTimer, type FailoverTimer } from '../failovers.ts';
import { createLedger, type Ledger } from '../ledger.ts';
import { openSink, type Sink } from '../sink.ts';
import { trackSkips } from '../skips.ts';

/**
 * A chaos scenario: injects one kind of fault into a cluster with default timings, and compares the measured result
 * with a goal.
 */
export interface Scenario {
  readonly name: string;
  readonly goal: string;
  /** The scenario's own default number of rounds, used if `--rounds` is not given. */
  readonly roundsDefault?: number;
  run(context: ScenarioContext): Promise<ScenarioOutcome>;
}

export interface ScenarioOutcome {
  readonly figure: string;
  /** Whether the goal was met. For latency goals, this is meaningful only on an otherwise idle machine. */
  readonly met: boolean;
  /** The violated guarantees. There must be none, however slow the machine is. */
  readonly broken: readonly string[];
}

export interface ScenarioContext {
  readonly directory: string;
  readonly log: (line: string) => void;
  /** The number of tasks, for scenarios that need many. */
  readonly tasks: number;
  /** The number of rounds, for scenarios that check all nodes' diagnostics after each fault. */
  readonly rounds: number;
  /** The number of the first round. */
  readonly fromRound: number;
}

/** The cluster and clients of a scenario. Its clocks cannot be shifted, because that would slow the nodes. */
export interface ScenarioFixture {
  readonly cluster: ChaosCluster;
  readonly sink: Sink;
  readonly ledger: Ledger;
  readonly failovers: FailoverTimer;
  /** Creates this many tasks that fire every second from now on. */
  fireEverySecond(tasks: number): Promise<void>;
  /** Waits for in-flight callbacks, and then checks everything that was due up to the call. */
  check(): Promise<CheckResult>;
}

const EVERY_SECOND = '* * * * * *';
const CREATE_CONCURRENCY = 16;
const DELIVERY_GRACE_MS = 3_000;

export async function withScenarioFixture<T>(
  { directory }: Pick<ScenarioContext, 'directory'>,
  shape: Partial<
    Pick<ClusterOptions, 'voters' | 'senderNodes' | 'joiners' | 'flags' | 'program' | 'frequentCheckpoints'>
  >,
  run: (fixture: ScenarioFixture) => Promise<T>,
): Promise<T> {
  const failovers = createFailoverTimer();
  const ledger = createLedger(0);
  const sink = await openSink(null);
  const cluster = await openCluster({
    directory,
    onLogLine: failovers.onLogLine,
    ...shape,
  });
  const skips = trackSkips(cluster, ledger, sink);
  const running = () => cluster.machines.filter(({ node }) => node.isRunning);
  let nextNode = 0;
  const client = createChaosClient({
    ledger,
    sinkUrls: sink.urls,
    isStopped: () => false,
    randomNodeUrl() {
      nextNode += 1;
      return running()[nextNode % running().length]?.node.url ?? '';
    },
  });
  const fixture: ScenarioFixture = {
    cluster,
    sink,
    ledger,
    failovers,
    async fireEverySecond(tasks) {
      const entries = Array.from({ length: tasks }, () => ledger.open('cron'));
      const creating = Array.from({ length: CREATE_CONCURRENCY }, async () => {
        for (let entry = entries.pop(); entry !== undefined; entry = entries.pop()) {
          await client.create(entry, EVERY_SECOND);
        }
      });
      await Promise.all(creating);
    },
    async check() {
      await sleep(DELIVERY_GRACE_MS);
      const untilMs = Date.now() - DELIVERY_GRACE_MS;
      const result = await runFinalCheck(cluster, ledger, sink, skips, untilMs);
      await skips.stop();
      return result;
    },
  };
  try {
    return await run(fixture);
  } finally {
    await skips.stop();
    await cluster.close().finally(() => sink.close());
  }
}

/** Returns the sorted delays from due time to first receipt, for all callbacks that were due in a time range. */
export function latenessIn({ callbacks }: Sink, fromMs: number, untilMs: number): readonly number[] {
  const first = new Map<string, number>();
  for (const { taskId, scheduledAtMs, receivedAtMs } of callbacks) {
    const identity = `${taskId}@${scheduledAtMs}`;
    if (scheduledAtMs < fromMs || scheduledAtMs >= untilMs || first.has(identity)) continue;
    first.set(identity, receivedAtMs - scheduledAtMs);
  }
  return [...first.values()].sort((a, b) => a - b);
}

export const violationsOf = (result: CheckResult): readonly string[] => [
  ...result.findings.map(({ fault, what }) => `${fault}: ${what}`),
  ...(isInconclusive(result) ? [INCONCLUSIVE_MESSAGE] : []),
];

export const formatFireCounts = ({ expected, findings, repeatedSameId }: CheckResult): string => {
  const count = (fault: string): number => findings.filter((finding) => finding.fault === fault).length;
  return `${expected} fires, missing ${count('missing')}, second id ${count('second id')}, repeated ${repeatedSameId}`;
};
