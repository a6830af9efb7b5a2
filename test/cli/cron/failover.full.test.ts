import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { findBlock, NODE_TOKEN } from '../../e2e/guide-tokens.ts';
import { openNatsCluster } from '../../harness/nats-cluster.ts';
import { until } from '../../harness/wait.ts';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from '../cli-harness.ts';

const NODES = ['n1', 'n2', 'n3'];

test("the guide's runners continue while each node is killed in turn, and start while the first is down", async (t) => {
  const cluster = await openNatsCluster(NODES, { XCRON_API_TOKEN: NODE_TOKEN, XCRON_ELECTION_TIMEOUT: '1s' });
  t.after(() => cluster.close());
  const findArguments = (text: string): string[] =>
    findBlock('docs/crontabs.md', text)
      .replace(/http:\/\/(n\d):8000/g, (_, id) => cluster.node(id).url)
      .replace('> ./token', '')
      .trim()
      .split(' ')
      .slice(1);
  const admin = { XCRON_SERVER: cluster.node('n1').url, XCRON_API_TOKEN: NODE_TOKEN };
  const { out: token } = await runCliInProcess(findArguments('xcron token create'), admin);
  const command = findArguments('--app web');
  const directory = createTemporaryDirectory(t);
  // With `allow`, a run that is lost with its node does not hold back the next ones.
  const crontab = `HOME=${directory}\n# xcron: overlap=allow\n@every 1s printf . >> runs\n`;
  for (const [name, text] of Object.entries({ token, crontab, runs: '' }))
    writeFileSync(join(directory, name), text, { mode: 0o600 });

  let runner = spawnCli(t, command, { directory });
  async function waitForRuns(): Promise<void> {
    const countRuns = (): number => readFileSync(join(directory, 'runs')).length;
    const before = countRuns();
    await until(
      () => countRuns() >= before + 3,
      () => runner.out() + runner.err(),
    );
  }
  await waitForRuns();
  for (const id of NODES) {
    const { port } = new URL(cluster.node(id).url);
    await cluster.kill(id, 'SIGKILL');
    await waitForRuns();
    if (id === 'n1') {
      runner.kill('SIGTERM');
      await runner.exited;
      runner = spawnCli(t, command, { directory });
      await waitForRuns();
    }
    await cluster.start(id, ['--http-port', port]);
  }
});
