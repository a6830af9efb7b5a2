import type { Logger } from 'pino';
import { fingerprintFiles, type NatsServerFiles, readNatsServerFiles } from './nats-server-files.ts';

/**
 * Makes a nats-server reload its files when they have changed, and knows which ones it uses. A change of the server's
 * name or listen addresses needs a restart. If a new file is unusable, the server keeps the previous ones only while it
 * runs, so the file must be corrected before the next restart.
 */
export class NatsServerReloader {
  readonly #config: string;
  readonly #log: Logger;
  #inUse: NatsServerFiles;
  #paths: readonly string[];
  /** The fingerprint of the files that the server was last told to read. */
  #offered: string;
  #polled: string | null = null;
  #problem: string | null = null;

  /** Create it just before the server starts, so that a change in between causes a reload. */
  constructor(config: string, log: Logger) {
    this.#config = config;
    this.#log = log;
    this.#paths = readNatsServerFiles(config, Date.now()).paths;
    this.#offered = fingerprintFiles(this.#paths);
    this.#inUse = readNatsServerFiles(config, Date.now());
  }

  get certificateExpiresAtMs(): number | null {
    return this.#inUse.expiresAtMs;
  }

  get warnings(): readonly string[] {
    if (this.#problem === null) return [];
    return [`nats-server keeps its previous files: ${this.#problem}. Correct them before the next restart`];
  }

  /**
   * Files are replaced one after the other, so they must be the same at two polls. `reload` resolves to the reason for
   * a failure, or to null.
   */
  async poll(reload: () => Promise<string | null>): Promise<void> {
    const fingerprint = fingerprintFiles(this.#paths);
    const isStable = fingerprint === this.#polled;
    this.#polled = fingerprint;
    if (!isStable || fingerprint === this.#offered) return;
    const files = readNatsServerFiles(this.#config, Date.now());
    this.#paths = files.paths;
    if (fingerprintFiles(files.paths) !== fingerprint) return;
    // What the server already runs with may be intended, such as a separate CA for clients.
    const defect = files.defects.find((one) => !this.#inUse.defects.includes(one));
    if (defect !== undefined) return this.#report(defect);
    this.#offered = fingerprint;
    const failure = await reload();
    if (failure !== null) return this.#report(failure);
    this.#inUse = files;
    this.#problem = null;
    const expires = files.expiresAtMs === null ? undefined : new Date(files.expiresAtMs).toISOString();
    this.#log.info({ expires }, 'nats-server has reloaded its files');
  }

  #report(why: string): void {
    if (why !== this.#problem)
      this.#log.error({ why }, 'nats-server cannot use its new files, and keeps the previous ones');
    this.#problem = why;
  }
}
