import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { stageClientPackage } from '../../ops/tools/package/client-package.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { cleanEnvironment } from './clean-environment.ts';

/** Only ends a command that hangs. On a busy machine, the largest installation takes minutes. */
const COMMAND_TIMEOUT_MS = 600_000;

/** A user's project in a temporary directory, into which npm installs `xcron-client`. */
export class ClientProject {
  readonly #root = mkdtempSync(join(tmpdir(), 'xcron-client-'));
  readonly directory = join(this.#root, 'project');
  readonly dataDirectory = join(this.#root, 'data');
  readonly environment: NodeJS.ProcessEnv = {
    ...cleanEnvironment([join(this.directory, 'node_modules', '.bin')]),
    DO_NOT_TRACK: '1',
    NEXT_TELEMETRY_DISABLED: '1',
    DENO_NO_UPDATE_CHECK: '1',
    NO_COLOR: '1',
  };

  async install(tools: readonly string[]): Promise<void> {
    const stage = join(this.#root, 'stage');
    assert.equal(await stageClientPackage(stage), 0);
    this.write({ 'package.json': '{"private":true}' });
    const tarball = await this.run('npm', 'pack', '--silent', stage);
    await this.run('npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', `./${tarball}`, ...tools);
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.directory, name)), { recursive: true });
      writeFileSync(join(this.directory, name), text);
    }
  }

  /** Resolves to the command's stdout, and fails the test if the command fails. */
  async run(command: string, ...args: readonly string[]): Promise<string> {
    const options = { cwd: this.directory, env: this.environment, timeout: COMMAND_TIMEOUT_MS };
    const { stdout } = await promisify(execFile)(command, args, options).catch((error) =>
      assert.fail(`${error.message}\n${error.stdout}`),
    );
    return stdout.trim();
  }

  remove(): void {
    removeOwn(this.#root);
  }
}
