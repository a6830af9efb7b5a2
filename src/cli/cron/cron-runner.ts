import { setTimeout as pause } from 'node:timers/promises';
import { type ConnectOptions, connect, XcronError } from '../../client/client.ts';
import { startWorker } from '../../client/worker/worker.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { EXIT_CODES, type ExitCode } from '../action.ts';
import type { ApiClient } from '../client/api-client.ts';
import { toQueryString } from '../client/task-requests.ts';
import { getJsonField, getStringField, readPage } from '../client/task-responses.ts';
import { formatNameList, type Terminal } from '../terminal.ts';
import { Agreement, OBSERVATION_INTERVAL_MS } from './agreement.ts';
import type { LineExecutor } from './line-executor.ts';
import { type ScheduleContext, syncSchedules } from './line-schedules.ts';
import type { Crontab } from './load-crontab.ts';

interface CronRunnerOptions {
  readonly api: ApiClient;
  /** The URLs of all nodes. */
  readonly url: string;
  readonly app: string;
  readonly executor: LineExecutor;
  readonly terminal: Terminal;
  /** The runner has its own single node, so it changes schedules without waiting for other runners. */
  readonly isAlone: boolean;
}

/** So many that no line waits for another. */
const SLOTS = 10_000;
/** The `sdk` of a runner in the list of workers. The version is the fingerprint of its crontab, unless it is draining. */
const PRODUCT = 'xcron-cron';
const REQUEST_TIMEOUT_MS = 10_000;

/** The worker for one version of the crontab. After a reload, it only finishes its running commands. */
interface Generation {
  readonly crontab: Crontab;
  readonly retired: AbortController;
  readonly agreement: Agreement;
  /** Whether the schedules were written since the agreement began. */
  isApplied: boolean;
}

/** Keeps the schedules of a crontab registered, and executes its lines when the nodes say that they are due. */
export class CronRunner {
  readonly #options: CronRunnerOptions;
  readonly #outcome = Promise.withResolvers<ExitCode>();
  #current: Generation | null = null;
  /** Generations sync in turn, so that a late write of one cannot follow those of the next. */
  #syncing: Promise<unknown> = Promise.resolve();
  #draining: Promise<unknown> = Promise.resolve();
  #warnings = new Set<string>();
  #hasStarted = false;

  constructor(options: CronRunnerOptions) {
    this.#options = options;
  }

  /** Resolves when the runner has stopped, and its commands have finished. */
  get stopped(): Promise<ExitCode> {
    return this.#outcome.promise;
  }

  get #access(): ConnectOptions {
    const { url, api } = this.#options;
    return { url, token: api.token ?? undefined, namespace: api.namespace ?? undefined };
  }

  /** Starts to run a crontab, in place of the previous one. */
  use(crontab: Crontab): void {
    this.#current?.retired.abort();
    const agreement = new Agreement(crontab.fingerprint);
    const generation = { crontab, agreement, retired: new AbortController(), isApplied: false };
    this.#current = generation;
    // After a reload, the lines that are already registered must not wait for the sync.
    if (this.#hasStarted) this.#work(generation);
    this.#syncing = this.#syncing.then(() => this.#run(generation));
  }

  async stop(code: ExitCode): Promise<void> {
    this.#current?.retired.abort();
    await this.#draining;
    await this.#options.executor.waitUntilIdle();
    this.#outcome.resolve(code);
  }

  async #run(generation: Generation): Promise<void> {
    const isFirst = !this.#hasStarted;
    const { signal } = generation.retired;
    const isAuthorized = await this.#sync(generation);
    if (isFirst && !isAuthorized) return this.stop(EXIT_CODES.refused);
    if (signal.aborted) return;
    this.#hasStarted = true;
    if (isFirst) this.#work(generation);
    for (const line of isFirst ? generation.crontab.lines : [])
      if (line.schedule === null) void this.#options.executor.execute(line);
    while (await pause(OBSERVATION_INTERVAL_MS, true, { signal }).catch(() => false)) await this.#sync(generation);
  }

  #work({ crontab, retired }: Generation): void {
    const { app, executor, terminal } = this.#options;
    const lines = new Map(crontab.lines.flatMap((line) => (line.schedule === null ? [] : [[line.name, line]])));
    const options = {
      ...this.#access,
      name: app,
      concurrency: SLOTS,
      jobs: [...lines.keys()],
      sdk: () => (retired.signal.aborted ? PRODUCT : `${PRODUCT}/${crontab.fingerprint}`),
      onError: (message: string) => terminal.err(escapeControlCharacters(message)),
    };
    // The path selects a line of the local file. Nothing else that the node sends is read.
    const worker = startWorker(options, async ({ path, signal }) => {
      const line = lines.get(path.slice(1));
      return line ? executor.execute(line, signal) : { status: 422, text: 'the crontab has no line with this name' };
    });
    retired.signal.addEventListener('abort', () => {
      this.#draining = Promise.all([this.#draining, worker.stop()]);
    });
  }

  /** Returns false if the node rejects the token. A warning is printed once while its cause lasts. */
  async #sync(generation: Generation): Promise<boolean> {
    const { api, app, terminal, isAlone } = this.#options;
    const [previous, warnings] = [this.#warnings, new Set<string>()];
    this.#warnings = warnings;
    const closing = generation.retired.signal;
    const context: ScheduleContext = {
      client: connect({ ...this.#access, closing, timeoutMs: REQUEST_TIMEOUT_MS }),
      app,
      namespace: api.namespace,
      log: (message) => terminal.out(`${new Date().toISOString()} ${message}`),
      warn(message) {
        if (!previous.has(message)) terminal.err(escapeControlCharacters(`xcron: warning: ${message}`));
        warnings.add(message);
      },
    };
    try {
      const mayPrune = isAlone || (await this.#checkAgreement(generation, context));
      const isAccepted = await syncSchedules(context, generation.crontab.lines, {
        mayPrune,
        mayChange: mayPrune && !generation.isApplied,
      });
      // A rejected change is repeated, because its cause may pass.
      generation.isApplied = mayPrune && isAccepted;
      return true;
    } catch (error) {
      if (closing.aborted) return true;
      if (!(error instanceof XcronError)) throw error;
      context.warn(`the schedules could not be updated: ${error.message}`);
      return error.status !== 401 && error.status !== 403;
    }
  }

  async #checkAgreement({ agreement, crontab }: Generation, { warn }: ScheduleContext): Promise<boolean> {
    const { api, app } = this.#options;
    const response = await api.send({ method: 'GET', path: `/v1/workers${toQueryString({ app })}` });
    if (!response.ok) {
      warn(`no schedule is changed or removed, because the runners are unknown: ${response.message}`);
      return false;
    }
    const runners = readPage(response.json).items.flatMap((worker) => {
      const [product, fingerprint] = getStringField(worker, 'sdk').split('/');
      const isOurs = product === PRODUCT && getJsonField(worker, 'namespace') === api.namespace;
      const isConnected = isOurs && getJsonField(worker, 'connected') === true;
      return isConnected && fingerprint !== undefined ? [{ host: getStringField(worker, 'host'), fingerprint }] : [];
    });
    // An incomplete list could hide a runner with another file.
    const listed = getJsonField(response.json, 'truncated') === true ? [] : runners;
    const verdict = agreement.observe(
      listed.map(({ fingerprint }) => fingerprint),
      performance.now(),
    );
    const others = runners.filter(({ fingerprint }) => fingerprint !== crontab.fingerprint).map(({ host }) => host);
    const cause =
      others.length > 0
        ? `the runners on ${formatNameList(others)} have another file or time zone`
        : 'the list of runners is incomplete';
    if (verdict === 'lasting') warn(`no schedule is changed or removed while ${cause}`);
    return verdict === 'agreed';
  }
}
