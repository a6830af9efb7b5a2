import { once } from 'node:events';
import { hostname } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { NODE_TIMER_MS_MAX } from '../../base/clock.ts';
import type { JobResult } from '../../client/worker/worker-job.ts';
import type { CommandResult } from '../../tasks/jobs/command-result.ts';
import { ERROR_STACK_BYTES_MAX, JOB_MESSAGE_CHARS_MAX } from '../../tasks/limits.ts';
import { serializeDuration } from '../../text/duration.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import type { CommandContext } from '../action.ts';
import { CommandOutput, keepEnd } from './command-output.ts';
import { openCommandStreams } from './command-streams.ts';
import type { CronOptions } from './cron-options.ts';
import { buildInvocation } from './invocation.ts';
import type { CronLine } from './load-crontab.ts';
import { ProcessGroups } from './process-groups.ts';

const SUCCESS = 'exit status 0';

/** Executes the lines of a crontab, logs them, and describes each outcome as the result of a job. */
export class LineExecutor {
  readonly #options: CronOptions;
  readonly #context: CommandContext;
  readonly #groups = new ProcessGroups();
  readonly #running = new Map<AbortController, Promise<JobResult>>();
  #logDrained: Promise<unknown> | null = null;

  constructor(options: CronOptions, context: CommandContext) {
    this.#options = options;
    this.#context = context;
  }

  get runningCount(): number {
    return this.#running.size;
  }

  /** `cancelled` aborts when the node has ended the attempt. The promise never rejects. */
  async execute(line: CronLine, cancelled?: AbortSignal): Promise<JobResult> {
    const stop = new AbortController();
    cancelled?.addEventListener('abort', () => stop.abort('after its run was cancelled or lost its lease'));
    const { deadline = Number.POSITIVE_INFINITY } = line.settings;
    const expire = (): void => stop.abort(`after its deadline of ${serializeDuration(deadline)}`);
    // The node enforces a longer deadline alone.
    const timer = deadline <= NODE_TIMER_MS_MAX ? setTimeout(expire, deadline) : undefined;
    const result = this.#run(line, stop.signal);
    this.#running.set(stop, result);
    await result;
    this.#running.delete(stop);
    clearTimeout(timer);
    return result;
  }

  terminateAll(): void {
    for (const stop of this.#running.keys()) stop.abort('because its runner was stopped');
  }

  async waitUntilIdle(): Promise<void> {
    await Promise.all(this.#running.values());
  }

  async #run(line: CronLine, signal: AbortSignal): Promise<JobResult> {
    const { terminal, environment } = this.#context;
    const log = (text: string): void =>
      terminal.out(`${new Date().toISOString()} ${line.name}: ${escapeControlCharacters(text)}`);
    const output = new CommandOutput(line.name, terminal.out);
    const startedAtMs = performance.now();
    log('started');
    let outcome: string;
    let cause = '';
    try {
      const invocation = buildInvocation(line, this.#options, environment);
      const streams = await openCommandStreams(invocation.input, output, () => this.#waitForLog());
      const exit = await this.#groups.run(invocation, streams, signal);
      outcome = 'signal' in exit ? `signal ${exit.signal}` : `exit status ${exit.status}`;
    } catch (error) {
      outcome = 'start failure';
      // A message could quote the command or a variable.
      const { code = 'error', syscall = '' } = Object(error) as NodeJS.ErrnoException;
      cause = `: ${code} ${syscall.split(' ', 1)[0]}`.trimEnd();
    }
    if (signal.aborted) cause = `, ${signal.reason}`;
    log(`${outcome}${cause} (${Math.round(performance.now() - startedAtMs)} ms)`);
    const isStored = this.#options.storeOutput && line.settings.output !== 'off';
    return toJobResult(outcome, cause, isStored ? output.tail : '');
  }

  /** Also yields, so that a command that prints without pause delays no heartbeat and no embedded node. */
  async #waitForLog(): Promise<void> {
    await nextTurn();
    if (!process.stdout.writableNeedDrain) return;
    this.#logDrained ??= once(process.stdout, 'drain').catch(() => {});
    await this.#logDrained;
    this.#logDrained = null;
  }
}

/** A node keeps the beginning of each text, so they are shortened here, from the other side. */
function toJobResult(outcome: string, cause: string, tail: string): JobResult {
  const host = hostname();
  // A command that was stopped has not succeeded, whatever its status.
  if (outcome === SUCCESS && cause === '') {
    const result: CommandResult = { exit_status: 0, host, output: keepEnd(tail, ERROR_STACK_BYTES_MAX) };
    return { status: 200, output: JSON.stringify(result) };
  }
  const heading = `${outcome} on ${host}${cause}\n`;
  const withOutput = (bytesMax: number): string =>
    (heading + keepEnd(tail, bytesMax - Buffer.byteLength(heading))).trimEnd();
  const error = { type: outcome, stack: withOutput(ERROR_STACK_BYTES_MAX) };
  return { status: 500, text: withOutput(JOB_MESSAGE_CHARS_MAX), error };
}
