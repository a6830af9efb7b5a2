import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { ALERTMANAGER, programOf } from '../../../ops/tools/system-tools.ts';
import { createTempDir } from '../../bench/own-servers.ts';
import { reservePort } from '../../harness/ports.ts';
import { readProjectFile } from '../../support/project-files.ts';
import { startServer } from '../endpoints/server-process.ts';
import type { Pagers } from './pagers.ts';

/** Returns the guide's configuration with short intervals, key files in `folder`, and the mock as its only destination. */
function adaptGuideConfiguration(folder: string, pagers: Pagers): string {
  const block = /### Page a team\n.*?```yaml\n(.*?)```/s.exec(readProjectFile('docs/monitoring.md'))?.[1];
  assert.ok(block !== undefined, 'the guide has no configuration for Alertmanager');
  assert.deepEqual(block.match(/\w+_configs/g), ['pagerduty_configs', 'pagerduty_configs'], 'a receiver has no mock');
  assert.doesNotMatch(block, /url/, 'a URL would override that of the mock');
  const { route, receivers } = parse(block.replaceAll('/etc/alertmanager', folder));
  return stringify({
    global: { pagerduty_url: pagers.pagerDutyUrl },
    route: { ...route, group_wait: '1s', group_interval: '1s' },
    receivers,
  });
}

/** Starts Alertmanager, and returns its host and port. The key of each team is its name. */
export async function startAlertmanager(cleanup: AsyncDisposableStack, pagers: Pagers): Promise<string> {
  const folder = createTempDir(cleanup, 'alertmanager');
  for (const team of ['billing', 'search']) writeFileSync(join(folder, `${team}-key`), team);
  const file = join(folder, 'alertmanager.yaml');
  writeFileSync(file, adaptGuideConfiguration(folder, pagers));
  const address = `127.0.0.1:${await reservePort()}`;
  await startServer(cleanup, {
    program: programOf(ALERTMANAGER),
    // An empty address turns off the gossip between Alertmanagers.
    args: [
      `--config.file=${file}`,
      `--storage.path=${folder}`,
      `--web.listen-address=${address}`,
      '--cluster.listen-address=',
    ],
    env: { PATH: process.env.PATH },
    readyText: 'Listening on',
  });
  return address;
}
