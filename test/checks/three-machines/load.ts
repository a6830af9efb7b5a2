/** A steady stream of `createTask` requests to every node, each for a callback in the next second. */
import { openSink, type Sink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import type { Cluster, Machine } from './cluster.ts';
import { OPERATOR_ADDRESS } from './network.ts';

export const TASK_BODY = 'the-confidential-body-of-a-task';
const WRITE_INTERVAL_MS = 100;
/** The target is slow, so that each fault finds callbacks in flight. */
const TARGET_DELAY_MS = 200;

interface Write {
  readonly machine: Machine;
  readonly taskId: string;
  readonly sentAtMs: number;
  readonly acknowledgedAtMs: number;
}

export class Load {
  readonly acknowledged: Write[] = [];
  readonly sink: Sink;
  private readonly cluster: Cluster;
  private readonly timer: NodeJS.Timeout;

  static async start(cluster: Cluster, intervalMs = WRITE_INTERVAL_MS): Promise<Load> {
    const sink = await openSink(() => ({ status: 200, delayMs: TARGET_DELAY_MS }), OPERATOR_ADDRESS);
    return new Load(cluster, sink, intervalMs);
  }

  private constructor(cluster: Cluster, sink: Sink, intervalMs: number) {
    this.cluster = cluster;
    this.sink = sink;
    this.timer = setInterval(() => {
      for (const machine of cluster.machines) void this.write(machine);
    }, intervalMs);
  }

  private async write(machine: Machine): Promise<void> {
    const sentAtMs = performance.now();
    const format = String(Math.ceil(Date.now() / 1000));
    const task = { type: 2, format, callback: { url: this.sink.url, body: TASK_BODY } };
    const response = await this.cluster
      .call<{ code: number; data: { task_id: string } }>(machine, '/xcron/createTask', task)
      .catch(() => null);
    if (response?.code !== 0) return;
    this.acknowledged.push({ machine, taskId: response.data.task_id, sentAtMs, acknowledgedAtMs: performance.now() });
  }

  /** Waits until the machine acknowledges a write that was sent after this call. Returns how long that took. */
  async waitForWrite(machine: Machine): Promise<number> {
    const fromMs = performance.now();
    const find = () => this.acknowledged.find((write) => write.machine === machine && write.sentAtMs > fromMs);
    await until(
      () => find() !== undefined,
      () => `${machine.name} acknowledges no write`,
    );
    return (find() as Write).acknowledgedAtMs - fromMs;
  }

  /** Returns the longest time since `fromMs` in which no node acknowledged a write. */
  findLongestPauseMs(fromMs: number): number {
    const times = this.acknowledged.map((write) => write.acknowledgedAtMs).filter((atMs) => atMs > fromMs);
    return Math.max(...times.map((atMs, index) => atMs - (times[index - 1] ?? fromMs)));
  }

  /** Waits for the callback of every write that has been acknowledged so far. */
  async waitForCallbacks(): Promise<void> {
    const taskIds = this.acknowledged.map(({ taskId }) => taskId);
    const listMissing = () => taskIds.filter((taskId) => !this.sink.taskIds.has(taskId));
    await until(
      () => listMissing().length === 0,
      () => `acknowledged, but lost: ${listMissing().join(', ')}`,
    );
  }

  countRepeats(): number {
    return this.sink.received.length - this.sink.taskIds.size;
  }

  async stop(): Promise<void> {
    clearInterval(this.timer);
    await this.waitForCallbacks();
  }
}
