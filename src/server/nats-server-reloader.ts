import type { Logger } from 'pino';
import { fingerprintFiles, StableFiles } from '../api/http/connections/file-changes.ts';
import type { InitFiles } from './init-files.ts';
import { type NatsServerFiles, readNatsServerFiles } from './nats-server-files.ts';

/**
 * Makes a nats-server reload its files when they have changed, and knows which ones it uses. A change of the server's
 * name or listen addresses needs a restart. If a new file is unusable, the server keeps the previous ones only while it
 * runs, so the file must be corrected before the next restart.
 */
export class NatsServerReloader {
  readonly #config: string;
  readonly #log: Logger;
  readonly #initFiles: InitFiles | null;
  #inUse: NatsServerFiles;
  #paths: readonly string[];
  /** The fingerprint of the files that the server was last told to read. */
  #offered: string | null;
  readonly #stable = new StableFiles();
  #problem: string | null = null;

  /** Create it just before the server starts, so that a change in between causes a reload. */
  constructor(config: string, log: Logger, initFiles: InitFiles | null, startedFrom: string) {
    this.#initFiles = initFiles;
    this.#config = config;
    this.#log = log;
    this.#paths = readNatsServerFiles(config, Date.now()).paths;
    this.#offered = startedFrom === config ? fingerprintFiles(this.#paths) : null;
    this.#inUse = readNatsServerFiles(startedFrom, Date.now());
  }

  get certificateExpiresAtMs(): number | null {
    return this.#inUse.expiresAtMs;
  }

  get warnings(): readonly string[] {
    if (this.#initFiles?.warning != null) return [this.#initFiles.warning];
    if (this.#problem === null) return [];
    return [`nats-server keeps its previous files: ${this.#problem}. Correct them before the next restart`];
  }

  /** `reload` resolves to the reason for a failure, or to null. */
  async poll(reload: () => Promise<string | null>): Promise<void> {
    this.#pollInitFiles();
    const fingerprint = this.#stable.poll(this.#paths);
    if (fingerprint === null || fingerprint === this.#offered) return;
    const files = readNatsServerFiles(this.#config, Date.now());
    this.#paths = files.paths;
    const texts = this.#initFiles?.readAcceptable();
    if (texts === null || fingerprintFiles(files.paths) !== fingerprint) return;
    // What the server already runs with may be intended, such as a separate CA for clients.
    const defect = files.defects.find((one) => !this.#inUse.defects.includes(one));
    if (defect !== undefined) return this.#report(defect);
    this.#offered = fingerprint;
    const failure = await reload();
    if (failure !== null) return this.#report(failure);
    this.#inUse = files;
    if (this.#initFiles !== null && texts !== undefined) this.#initFiles.inUse = texts;
    this.#problem = null;
    const expires = files.expiresAtMs === null ? undefined : new Date(files.expiresAtMs).toISOString();
    this.#log.info({ expires }, 'nats-server has reloaded its files');
  }

  #pollInitFiles(): void {
    if (this.#initFiles === null) return;
    const previous = this.#initFiles.warning;
    this.#initFiles.poll(performance.now());
    const { warning } = this.#initFiles;
    if (warning !== null && warning !== previous) this.#log.warn(warning);
  }

  #report(why: string): void {
    if (why !== this.#problem)
      this.#log.error({ why }, 'nats-server cannot use its new files, and keeps the previous ones');
    this.#problem = why;
  }
}
