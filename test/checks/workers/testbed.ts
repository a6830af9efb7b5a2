import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Execution } from '../../../src/client/types.ts';
import { type CallOptions, type CallResult, call } from '../../harness/call.ts';
import { type ChaosCluster, type Machine, openCluster } from '../../harness/chaos-cluster.ts';
import { LONG_ELECTION_TIMEOUT } from '../../harness/election-timeout.ts';
import { formatNodeLogs } from '../../harness/node-logs.ts';
import { waitFor } from '../../harness/wait.ts';
import { cleanEnvironment } from '../clean-environment.ts';
import { App } from './app.ts';
import { type Interceptor, startInterceptor } from './interceptor.ts';
import { type Nginx, startNginx } from './nginx.ts';
import { WorkerProcess } from './worker-process.ts';

/** The lease of most jobs. It is short, so that jobs outlive it, but leaves time for heartbeats on a loaded machine. */
export const LEASE_MS = 6_000;

/** The command line of a worker program, without its arguments. */
export type Command = readonly string[];

/** Three nodes behind nginx. The tests send their own requests directly to the nodes. */
export class Testbed {
  readonly cluster: ChaosCluster;
  readonly nginx: Nginx;
  readonly interceptor: Interceptor;
  readonly directory: string;
  /** The node that currently has a fault. The tests send no requests to it. */
  faultyNode: Machine | null = null;
  #nameCount = 0;
  #requestCount = 0;

  static async start(cleanup: AsyncDisposableStack, directory: string): Promise<Testbed> {
    const cluster = await openCluster({
      directory,
      brokers: 'routed',
      flags: ['--election-timeout', LONG_ELECTION_TIMEOUT],
    });
    cleanup.defer(() => cluster.close());
    const urls = cluster.machines.map(({ node }) => node.url);
    const interceptor = await startInterceptor(cleanup, urls);
    const nginx = await startNginx(cleanup, directory, urls, interceptor.url);
    return new Testbed({ cluster, nginx, interceptor, directory });
  }

  private constructor({
    cluster,
    nginx,
    interceptor,
    directory,
  }: Pick<Testbed, 'cluster' | 'nginx' | 'interceptor' | 'directory'>) {
    this.cluster = cluster;
    this.nginx = nginx;
    this.interceptor = interceptor;
    this.directory = join(directory, 'workers');
    mkdirSync(this.directory);
  }

  /** Returns a queue with a new worker name, so that concurrent tests do not affect each other. */
  createQueue(t: TestContext, command: Command, prefix = 'queue'): Queue {
    this.#nameCount += 1;
    return new Queue(this, t, command, `${prefix}-${String(this.#nameCount).padStart(3, '0')}`);
  }

  /** Sends an idempotent request, and retries it during a failover. */
  async request<Body>(method: CallOptions['method'], path: string, body?: object): Promise<Body> {
    let last: CallResult | undefined;
    const response = await waitFor(
      async () => {
        const healthy = this.cluster.machines.filter((machine) => machine !== this.faultyNode);
        this.#requestCount += 1;
        const url = `${healthy[this.#requestCount % healthy.length]?.node.url}${path}`;
        last = await call({ method, url, ...(body && { body }) });
        return last.kind === 'answered' && last;
      },
      () => `${method} ${path}: ${JSON.stringify(last)}`,
    );
    assert.ok(response.status < 300, `${method} ${path}: ${JSON.stringify(response)}${formatNodeLogs()}`);
    return response.value as Body;
  }

  /** Resolves to the leader, once the healthy nodes have one among them. */
  waitForLeader(): Promise<Machine> {
    return waitFor(
      async () => {
        const { leader_id } = await this.request<{ readonly leader_id: string | null }>('GET', '/v1/cluster');
        return leader_id !== null && leader_id !== this.faultyNode?.node.nodeId && this.cluster.machine(leader_id);
      },
      () => 'no healthy node became the leader',
    );
  }
}

/** The jobs and the worker processes of one worker name. The processes are killed when the test ends. */
export class Queue {
  readonly name: string;
  readonly workers: WorkerProcess[] = [];
  readonly #testbed: Testbed;
  readonly #t: TestContext;
  readonly #command: Command;
  #jobCount = 0;

  constructor(testbed: Testbed, t: TestContext, command: Command, name: string) {
    this.#testbed = testbed;
    this.#t = t;
    this.#command = command;
    this.name = name;
  }

  /** Starts a worker. By default, it has one slot and connects through nginx. */
  startWorker({ concurrency = 1, url = this.#testbed.nginx.url, command = this.#command } = {}): WorkerProcess {
    const worker = this.spawn([...command, 'work', url, this.name, String(concurrency)]);
    this.workers.push(worker);
    return worker;
  }

  /** Starts an application of the job API, whose name is that of the queue. */
  startApp({ version = 1, namespace = '', url = this.#testbed.nginx.url, command = this.#command } = {}): App {
    const child = this.spawn([...command, url, this.name, String(version), namespace]);
    this.workers.push(child);
    return new App(child);
  }

  spawn(command: Command): WorkerProcess {
    const { directory, nginx } = this.#testbed;
    const trust = { NODE_EXTRA_CA_CERTS: nginx.certificate, SSL_CERT_FILE: nginx.certificate };
    const child = new WorkerProcess(command, directory, {
      ...cleanEnvironment(),
      ...trust,
      NODE_COMPILE_CACHE: join(directory, 'compiled'),
    });
    this.#t.after(() => child.signal('SIGKILL'));
    return child;
  }

  /** Creates a task that is due now, unless the fields say otherwise. Resolves to its ID. */
  async enqueue(path: string, fields: object = {}): Promise<string> {
    const [taskId = ''] = await this.enqueueMany(1, path, fields);
    return taskId;
  }

  async enqueueMany(count: number, path: string, fields: object = {}): Promise<readonly string[]> {
    const tasks = Array.from({ length: count }, () => {
      this.#jobCount += 1;
      return {
        key: `${this.name}-${this.#jobCount}`,
        schedule: 'now',
        callback: { url: `xcron://${this.name}${path}` },
        timeout: `${LEASE_MS}ms`,
        retry: { backoff: '100ms' },
        ...fields,
      };
    });
    type Item = { readonly task_id: string | null; readonly error?: { readonly status: number } };
    const items = await waitFor(
      async () => {
        const { items } = await this.#testbed.request<{ readonly items: readonly Item[] }>('POST', '/v1/tasks/bulk', {
          tasks,
        });
        return items.every(({ error }) => error === undefined || error.status < 500) && items;
      },
      () => 'the cluster did not accept the tasks',
    );
    return items.map((item) => item.task_id ?? assert.fail(`a task was rejected: ${JSON.stringify(item)}`));
  }

  /** Resolves to the newest run of a task, once it meets the condition. */
  waitForRun(taskId: string, condition: (run: Execution) => boolean): Promise<Execution> {
    let run: Execution | undefined;
    return waitFor(
      async () => {
        const path = `/v1/tasks/${taskId}/executions`;
        [run] = (await this.#testbed.request<{ readonly items: readonly Execution[] }>('GET', path)).items;
        return run !== undefined && condition(run) && run;
      },
      () => `the run is ${JSON.stringify(run)}; workers: ${this.workers.map((one) => one.describe()).join('; ')}`,
    );
  }

  /** Waits until the newest run of a task has ended, and asserts its state and the number of its failures. */
  async expectEnd(taskId: string, state: Execution['state'], failures = 0): Promise<Execution> {
    const run = await this.waitForRun(taskId, (one) => one.ended_at !== null || one.failures > failures);
    assert.deepEqual({ state: run.state, failures: run.failures }, { state, failures }, JSON.stringify(run));
    return run;
  }

  /** Waits until a heartbeat that was sent after `sinceMs` has renewed the lease. Fails if the attempt ends first. */
  async expectHeartbeat(taskId: string, sinceMs: number, leaseMs = LEASE_MS): Promise<void> {
    const hasEnded = (run: Execution): boolean => run.ended_at !== null || run.state === 'waiting' || run.failures > 0;
    const isRenewed = (run: Execution): boolean => Date.parse(run.deadline_at ?? '') > sinceMs + leaseMs;
    const run = await this.waitForRun(taskId, (one) => hasEnded(one) || isRenewed(one));
    assert.ok(!hasEnded(run), `the job lost its lease: ${JSON.stringify(run)}`);
  }

  /** Waits until all tasks have succeeded, and asserts that each started exactly once, with `xcron-attempt: 1`. */
  async expectSingleStarts(taskIds: readonly string[]): Promise<void> {
    const expected: string[] = [];
    for (const taskId of taskIds) expected.push(`${(await this.expectEnd(taskId, 'succeeded')).id} attempt 1`);
    const listStarts = (): string[] =>
      this.workers.flatMap(({ starts }) => starts.map(({ id, attempt }) => `${id} attempt ${attempt}`));
    await waitFor(
      () => listStarts().length >= expected.length,
      () => `${expected.length} runs succeeded, but only ${listStarts().length} started`,
    );
    assert.deepEqual(listStarts().sort(), expected.sort());
  }
}
