/** A worker that polls a world's node for jobs, and hands them to the targets. Each task is a job type of one app. */
import assert from 'node:assert/strict';
import type { ResponseOf } from '../../../../src/api/http/response-types.ts';
import { nominalAtOf, type TargetHost, type Targets } from './targets.ts';

export const APP = 'app';

/** The fields that make the task with this key a job. */
export const jobFieldsOf = (key: string, hasVariables = false) => ({
  name: `${APP}:${key}`,
  callback: {
    url: `xcron://${APP}/${key}`,
    body: { job: key, data: null },
    ...(hasVariables && { headers: { 'run-time': VARIABLE } }),
  },
});

const VARIABLE = `\${run.time}`;
const OFFER = { take: 16, wait_ms: 25_000 };
/** This worker sends no heartbeats, so even a slow job must end within the shortest lease of a scenario. */
const JOB_DURATION_MAX_MS = 17_000;

type PollResponse = ResponseOf<'pollReceiver'>;

export class Worker {
  /** What the worker declares, by job type. */
  jobSettings: Readonly<Record<string, object>> | undefined;
  readonly #host: TargetHost;
  readonly #targets: Targets;
  #polls = 0;
  #connection = new AbortController();

  constructor(host: TargetHost, targets: Targets) {
    this.#host = host;
    this.#targets = targets;
  }

  connect(): void {
    this.#connection = new AbortController();
    void this.#offerSlots(this.#connection.signal);
  }

  disconnect(): void {
    this.#connection.abort();
  }

  async #offerSlots(disconnected: AbortSignal): Promise<void> {
    while (!disconnected.aborted) {
      const reply = await this.#poll({ ...OFFER, job_settings: this.jobSettings });
      if (reply === null || disconnected.aborted) return;
      assert.equal(reply.status, 200, reply.text);
      for (const job of (reply.json as PollResponse).jobs) this.#run(job);
    }
  }

  #run({ lease, path, headers }: PollResponse['jobs'][number]): void {
    const { status, afterMs, onDelivered, onEnded } = this.#targets.receiveRun(path.slice('/'.length), headers);
    const { 'run-time': time = VARIABLE } = headers;
    if (time !== VARIABLE) assert.equal(Date.parse(time), Date.parse(nominalAtOf(headers)), path);
    // A log must change nothing else, so only some attempts have one.
    const logs = this.#polls % 2 === 0 ? [{ lease, text: `status ${status}\n` }] : undefined;
    this.#host.after(Math.min(afterMs, JOB_DURATION_MAX_MS), () => {
      void this.#poll({ take: 0, wait_ms: 0, results: [{ lease, status }], logs });
      onDelivered();
      onEnded();
    });
  }

  #poll(body: object) {
    this.#polls += 1;
    return this.#host.send('POST', `/v1/receivers/${APP}/poll`, { id: `p${this.#polls}`, ...body });
  }
}
