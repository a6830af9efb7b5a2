import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readJournal } from '../../src/node/observability/journal-file.ts';
import { journalPath } from '../../src/store/store-layout.ts';
import { createTask } from '../harness/client.ts';
import { openNatsCluster } from '../harness/nats-cluster.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

const MEMBERS = ['n1', 'n2', 'n3'];

test('the debugger explains a kill, a failover and a shutdown after all nodes have restarted', async (t) => {
  const browser = await openBrowser();
  const sink = await openSink(() => ({ status: 200 }));
  t.after(() => sink.close());
  t.after(() => browser.close());
  const cluster = await openNatsCluster(MEMBERS);
  t.after(() => cluster.close());
  await createTask(cluster.node('n1').url, { schedule: '* * * * * *', callback: { url: sink.url } });
  const killed = await cluster.leader();
  const readRecords = () => readJournal(journalPath(cluster.directoryOf(killed)), killed).records;
  await until(
    () => readRecords().some((record) => record.what === 'step' && record.role === 'leader'),
    () => 'the journal has no election',
  );
  await cluster.kill(killed, 'SIGKILL');
  const winner = await cluster.leader();
  await Promise.all(MEMBERS.map((id) => cluster.kill(id, 'SIGTERM')));
  await Promise.all(MEMBERS.map((id) => cluster.start(id)));

  const url = `${cluster.node(killed).url}/debug#actor=node:`;
  const { page, pageErrors } = await openPage(t, browser, `${url}${killed}`, {
    viewport: { width: 1440, height: 900 },
  });
  const select = (name: RegExp) => page.getByRole('option', { name }).first().click();
  const waitForCause = (hasText: RegExp) => page.locator('.actor-status', { hasText }).waitFor();
  await select(/restart/);
  await waitForCause(/it was killed/);

  await page.goto(`${url}${winner}&machine=shutdown`);
  await select(/closingFiles/);
  await waitForCause(/it received SIGTERM/);

  await page.goto(`${url}${winner}`);
  await select(/candidate → leader/);
  await waitForCause(/won the election for term \d+, after it/);
  await assertAccessible(page, 'a past election');
  await page.locator('.actor-status').getByRole('link', { name: 'Replay' }).click();
  await page.getByRole('button', { name: 'Next step' }).waitFor();
  assert.deepEqual(pageErrors, []);
});
