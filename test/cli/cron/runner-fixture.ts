import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { connect } from '../../../src/client/client.ts';
import { waitFor } from '../../harness/wait.ts';
import { createTemporaryDirectory, spawnCli } from '../cli-harness.ts';

export const line = (name: string, command: string, settings = ''): string =>
  `# xcron: name=${name} ${settings}\n0 0 29 2 * ${command}\n`;
export const isAlive = (pid: string): boolean =>
  /^\s*[^Z\s]/.test(`${spawnSync('ps', ['-o', 'stat=', '-p', pid]).stdout}`);

export async function startRunner(
  t: TestContext,
  crontab: string,
  flags: readonly string[] = [],
  directory = createTemporaryDirectory(t),
) {
  const path = (name: string): string => join(directory, name);
  writeFileSync(path('crontab'), crontab);
  // A test can replace a program with a file in its directory.
  const environment = {
    PATH: `${directory}:${process.env.PATH}`,
    HOME: directory,
    XCRON_SECRET_A: 'hidden',
    INHERITED: 'yes',
  };
  const runner = spawnCli(t, ['cron', './crontab', '--http-port', '0', ...flags], { directory, environment });
  const [, url = ''] = await runner.waitForOutput(
    flags.includes('--passthrough-logs') ? 'err' : 'out',
    /dashboard at (\S+)\/[\s\S]*sign in with/,
  );
  const token = readFileSync(path('data/api-token'), 'utf8').trim();
  const client = connect({ url, token });
  const describe = (): string => runner.out() + runner.err();
  const toKey = (name: string) => ({ key: `cron:${name}` });
  const start = async (name: string): Promise<void> => {
    await waitFor(() => client.get(toKey(name)), describe);
    await client.run(toKey(name));
  };
  const waitForEnd = (name: string) =>
    waitFor(async () => {
      const { value } = await client.executions(toKey(name)).next();
      return value?.ended_at != null && value;
    }, describe);
  const waitForPid = (name: string) =>
    waitFor(
      () =>
        existsSync(path(name)) &&
        readFileSync(path(name), 'utf8').trim() !== '' &&
        readFileSync(path(name), 'utf8').trim(),
      describe,
    );
  return { runner, directory, url, token, client, path, describe, start, waitForEnd, waitForPid };
}
