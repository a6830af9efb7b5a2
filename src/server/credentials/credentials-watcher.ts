import { resolve } from 'node:path';
import type { Logger } from 'pino';
import { fingerprintFiles, StableFiles } from '../../api/http/connections/file-changes.ts';
import { CERTIFICATE_POLL_INTERVAL_MS } from '../../api/http/limits.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import type {
  CallbackCredentials,
  CredentialStore,
} from '../../node/delivery/http/credentials/callback-credentials.ts';
import type { SettingValues } from '../config/settings.ts';
import { type CredentialSource, loadCredentials } from './load-credentials.ts';

/** Keeps the last valid version of the callback credentials, also while the node restarts within its process. */
export class CredentialsWatcher implements CredentialStore {
  current: CallbackCredentials = { oauth2: new Map(), certificates: new Map() };
  readonly #source: CredentialSource;
  /** The files of the latest load, each with its fingerprint from just before it was read. */
  #files = new Map<string, string>();
  readonly #stable = new StableFiles();
  #problem: string | null = null;
  #isLoading = false;

  private constructor(source: CredentialSource) {
    this.#source = source;
  }

  /** The value is undefined if no file is configured. */
  static async open(
    {
      callbackCredentials,
      secretsDir,
      smtpOauth,
    }: Pick<SettingValues, 'callbackCredentials' | 'secretsDir' | 'smtpOauth'>,
    environment: CredentialSource['environment'],
  ): Promise<Result<CredentialsWatcher | undefined, string>> {
    if (callbackCredentials === null) return ok(undefined);
    const path = resolve(callbackCredentials);
    const watcher = new CredentialsWatcher({
      path,
      secretsDir: secretsDir && resolve(secretsDir),
      smtpOauth,
      environment,
    });
    const loaded = await watcher.#load();
    if (!loaded.ok) return refused(`the callback credentials cannot be used: ${loaded.error}`);
    watcher.current = loaded.value;
    return ok(watcher);
  }

  get warnings(): readonly string[] {
    if (this.#problem === null) return [];
    return [`the previous callback credentials stay in use: ${this.#problem}. Correct this before the next restart`];
  }

  /** Polls until the returned function is called. */
  watch(log: Logger): () => void {
    const timer = setInterval(() => void this.poll(log), CERTIFICATE_POLL_INTERVAL_MS);
    return () => clearInterval(timer);
  }

  /** A rejected version is read again at each poll, because the cause may lie in the time or the secrets directory. */
  async poll(log: Logger): Promise<void> {
    if (this.#isLoading) return;
    const isStable = this.#stable.poll([...this.#files.keys()]) !== null;
    if (!isStable || (this.#problem === null && !this.#hasChanged())) return;
    const loaded = await this.#load();
    if (this.#hasChanged()) return;
    if (loaded.ok) {
      this.current = loaded.value;
      this.#problem = null;
      log.info('the callback credentials were reloaded');
    } else if (loaded.error !== this.#problem) {
      this.#problem = loaded.error;
      log.warn({ why: loaded.error }, 'the new callback credentials cannot be used, so the previous ones stay in use');
    }
  }

  #hasChanged(): boolean {
    return [...this.#files].some(([path, fingerprint]) => fingerprintFiles([path]) !== fingerprint);
  }

  async #load(): Promise<Result<CallbackCredentials, string>> {
    this.#isLoading = true;
    this.#files = new Map();
    try {
      return await loadCredentials(this.#source, this.current, (path) => {
        if (!this.#files.has(path)) this.#files.set(path, fingerprintFiles([path]));
      });
    } catch (error) {
      return refused(error instanceof Error ? error.message : String(error));
    } finally {
      this.#isLoading = false;
    }
  }
}
