import type { ApiContext } from '../../../../src/api/http/route.ts';
import { enqueueJobsRoute } from '../../../../src/api/http/routes/jobs/jobs.ts';
import { acceptRequestId } from '../../../../src/api/http/routes/request-id.ts';
import type { Random } from '../../../../src/sim/random.ts';
import { assertRule } from '../../checks/rule.ts';
import type { NodeWorld } from '../node-world.ts';

const RETRY_MS = 200;
const RESPONSE_TIMEOUT_MS = 1_500;
const LATE_MS_MAX = 4_000;

/** An item of `POST /v1/jobs`. Its payload is the serial number of the call. */
export interface JobItem {
  readonly app: string;
  readonly job: string;
  readonly data: number;
  readonly key?: string;
  readonly if_exists?: 'keep' | 'replace';
  readonly idempotency_key?: string;
  readonly group?: string;
  readonly delay?: string;
  readonly request_id: string;
  readonly options: object;
}

export interface Receipt {
  readonly id: string;
  readonly duplicate?: true;
}

interface JobRequest {
  readonly items: readonly JobItem[];
  readonly onReceipt: (item: JobItem, receipt: Receipt) => void;
}

const ROUTE = acceptRequestId(enqueueJobsRoute);
/** What the route needs, apart from the node. */
const CONTEXT = {
  defaults: { timezone: 'UTC' },
  rules: { validateUrl: () => null, validateHeaders: () => [], validateSignature: () => null },
  caller: { by: 'polling', tags: null, namespace: null } as ApiContext['caller'],
  requestContext: { by: 'polling' },
} satisfies Partial<ApiContext>;

/** Sends requests to the route of random nodes, with ids and retries as the SDKs do. Some copies are late. */
export class JobCaller {
  readonly counts = { lateCopies: 0 };
  readonly #world: NodeWorld;
  readonly #random: Random;
  readonly #faultChance: () => number;
  readonly #pending = new Set<JobRequest>();
  #copiesOnTheWay = 0;

  constructor(world: NodeWorld, random: Random, faultChance: () => number) {
    this.#world = world;
    this.#random = random;
    this.#faultChance = faultChance;
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  findPendingCall(): string | null {
    const [request] = this.#pending;
    if (request !== undefined) return `${JSON.stringify(request.items)} is not acknowledged`;
    return this.#copiesOnTheWay > 0 ? 'a late copy has not arrived' : null;
  }

  call(request: JobRequest): void {
    this.#pending.add(request);
    this.#send(request, false);
  }

  #send(request: JobRequest, isRetry: boolean): void {
    const { queue } = this.#world;
    const random = this.#random;
    let isOpen = true;
    const retry = (): void => {
      if (isOpen) this.#send(request, true);
      isOpen = false;
    };
    const onResponse = (receipts: readonly Receipt[] | null): void => {
      if (receipts === null || random.chance(this.#faultChance())) queue.after(RETRY_MS, retry);
      else if (isOpen) {
        isOpen = false;
        this.#pending.delete(request);
        for (const [at, item] of request.items.entries()) request.onReceipt(item, receipts[at] as Receipt);
      }
    };
    queue.after(RESPONSE_TIMEOUT_MS, retry);
    this.#copiesOnTheWay += 1;
    const isLate = random.chance(this.#faultChance());
    queue.after(isLate ? random.between(RESPONSE_TIMEOUT_MS - 20, LATE_MS_MAX) : 0, () => {
      this.#copiesOnTheWay -= 1;
      if (!this.#pending.has(request)) this.counts.lateCopies += 1;
      this.#execute(request, isRetry, onResponse);
    });
  }

  #execute(request: JobRequest, isRetry: boolean, onResponse: (receipts: readonly Receipt[] | null) => void): void {
    const world = this.#world;
    const host = this.#random.pick(world.hosts);
    const { process, incarnation } = host;
    if (process === null) {
      onResponse(null);
      return;
    }
    const value = { jobs: request.items };
    const json = { value, text: JSON.stringify(value) };
    const headers = { 'xcron-request-id': request.items[0]?.request_id, 'xcron-request-retry': String(isRetry) };
    const handle = async (): Promise<void> => {
      const context = { ...CONTEXT, node: process.node } as Partial<ApiContext> as ApiContext;
      const response = await ROUTE.handle({ params: {}, query: {}, headers, json }, context);
      if (incarnation !== host.incarnation) return;
      const items: readonly (Receipt & { readonly error?: ItemError })[] | null =
        'body' in response ? JSON.parse(response.body).items : null;
      const errors = items?.flatMap(({ error }) => error ?? []) ?? [];
      // Another copy has completed the request.
      const isTemporary = ({ status, code }: ItemError): boolean => status >= 500 || code === 'request_completed';
      assertRule(errors.every(isTemporary), 'Liveness', () => `${json.text} gets ${JSON.stringify(errors)}`);
      onResponse(errors.length > 0 ? null : items);
    };
    host.now(() => void handle().catch((error: unknown) => (world.violation ??= error)));
  }
}

interface ItemError {
  readonly status: number;
  readonly code: string;
}
