import assert from 'node:assert/strict';
import type { Execution } from '../../../src/client/types.ts';
import { type CallOptions, type CallResult, call } from '../../harness/call.ts';
import type { ChaosCluster, Machine } from '../../harness/chaos-cluster.ts';
import { waitFor } from '../../harness/wait.ts';

const BULK_TASKS_MAX = 1_000;

interface Page<Item> {
  readonly items: readonly Item[];
  readonly next_cursor: string | null;
}

interface BulkItem {
  readonly task_id: string | null;
  readonly error?: { readonly status: number };
}

/** A client that sends requests to the running voters in turn, and retries them during a failover. */
export class ClusterApi {
  readonly #cluster: ChaosCluster;
  #requestCount = 0;

  constructor(cluster: ChaosCluster) {
    this.#cluster = cluster;
  }

  /** `retriedStatus` is a client error that is temporary for this request. Any other one throws. */
  async request<Body>(method: CallOptions['method'], path: string, body?: object, retriedStatus?: number) {
    let last: CallResult | undefined;
    const describe = (): string => `${method} ${path}: ${JSON.stringify(last)}`;
    const response = await waitFor(async () => {
      const running = this.#cluster.voters.filter(({ node }) => node.isRunning);
      this.#requestCount += 1;
      const url = `${running[this.#requestCount % running.length]?.node.url}${path}`;
      last = await call({ method, url, ...(body && { body }) });
      return last.kind === 'answered' && last.status !== retriedStatus && last;
    }, describe);
    if (response.status >= 300) throw new Error(describe());
    return response.value as Body;
  }

  /** Runs a cluster operation. The cluster rejects it while another change of leadership is in progress. */
  async operate(operation: string, body: object): Promise<void> {
    await this.request('POST', `/v1/cluster/${operation}`, body, 409);
  }

  /** Creates one-time tasks, which are due now unless they have a schedule. Resolves to their IDs. */
  async createTasks(definitions: readonly object[]): Promise<readonly string[]> {
    const taskIds: string[] = [];
    for (let from = 0; from < definitions.length; from += BULK_TASKS_MAX) {
      const tasks = definitions.slice(from, from + BULK_TASKS_MAX).map((task) => ({ schedule: 'now', ...task }));
      const body = { tasks, idempotency_keys: tasks.map(() => crypto.randomUUID()) };
      const created = await waitFor(
        async () => {
          const { items } = await this.request<Page<BulkItem>>('POST', '/v1/tasks/bulk', body);
          return items.every(({ error }) => error === undefined || error.status < 500) && items;
        },
        () => 'the cluster did not accept the tasks',
      );
      for (const item of created) taskIds.push(item.task_id ?? assert.fail(`rejected: ${JSON.stringify(item)}`));
    }
    return taskIds;
  }

  /** Reads all pages of a list. The path must have a query. */
  async list<Item>(path: string): Promise<readonly Item[]> {
    let page = await this.request<Page<Item>>('GET', path);
    const items = [...page.items];
    while (page.next_cursor !== null) {
      page = await this.request<Page<Item>>('GET', `${path}&cursor=${page.next_cursor}`);
      items.push(...page.items);
    }
    return items;
  }

  /** Waits until all tasks, or those with the tag, have finished. Resolves to their runs. */
  async waitForRuns(tag?: string): Promise<readonly Execution[]> {
    const filter = tag === undefined ? '' : `&tag=${tag}`;
    for (const path of ['/v1/tasks?state=scheduled', '/v1/executions?state=attempting,running,waiting']) {
      let page: Page<object> | undefined;
      await waitFor(
        async () => {
          page = await this.request<Page<object>>('GET', `${path}${filter}&limit=1`);
          return page.items.length === 0;
        },
        () => `this has not finished: ${JSON.stringify(page?.items)}`,
      );
    }
    return this.list(`/v1/executions?limit=100${filter}`);
  }

  /** Waits for a leader. `follower` is the next voter, so that repeated transfers visit all voters. */
  async findRoles(): Promise<{ readonly leader: Machine; readonly follower: Machine }> {
    const { voters, leader: findLeader } = this.#cluster;
    const leader = await waitFor(findLeader, () => 'there is no leader');
    return { leader, follower: voters[(voters.indexOf(leader) + 1) % voters.length] ?? leader };
  }
}
