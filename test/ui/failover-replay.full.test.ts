import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { openNatsCluster } from '../harness/nats-cluster.ts';
import { openBrowser, openPage } from './browser.ts';

/** Follows the Replay links of the Cluster page after a real cluster has lost its leader. */

const MEMBERS = ['n1', 'n2', 'n3'];

async function playToEnd(page: Page): Promise<string> {
  const next = page.getByRole('button', { name: 'Next step' });
  while (await next.isEnabled()) await next.press('Enter');
  return (await page.getByRole('list', { name: 'What happens' }).getByRole('listitem').allTextContents()).join('\n');
}

describe('the replay of a failover', { concurrency: true }, () => {
  let browser: Browser;
  before(async () => {
    browser = await openBrowser();
  });
  after(() => browser?.close());

  async function openClusterPage(t: TestContext) {
    const cluster = await openNatsCluster(MEMBERS);
    t.after(() => cluster.close());
    const lost = await cluster.leader();
    const viewer = MEMBERS.find((node) => node !== lost) ?? assert.fail();
    const { page } = await openPage(t, browser, `${cluster.node(viewer).url}/#/cluster`);
    const replayOf = (what: string) => page.getByRole('link', { name: `Replay: ${lost} ${what}` }).first();
    return { cluster, lost, page, replayOf };
  }

  test('the record of a killed leader replays its loss and the election', async (t) => {
    const { cluster, lost, page, replayOf } = await openClusterPage(t);
    await cluster.kill(lost, 'SIGKILL');
    await replayOf('stopped responding').click();
    assert.match(await playToEnd(page), new RegExp(`that ${lost} has exited.*has a majority of the votes`, 's'));
    assert.equal(await page.getByText('No trace is retained').count(), 0);
  });

  test('the return of a frozen leader opens with its successor as the only leader', async (t) => {
    const { cluster, lost, page, replayOf } = await openClusterPage(t);
    const { pid } = cluster.node(lost);
    process.kill(pid, 'SIGSTOP');
    try {
      await replayOf('stopped responding').waitFor();
    } finally {
      process.kill(pid, 'SIGCONT');
    }
    await replayOf('responded again').click();
    await page.getByText(new RegExp(`At this time, (?!${lost})n\\d is the leader`)).waitFor();
    assert.equal(await page.locator('.node').getByText('is the leader', { exact: true }).count(), 1);
  });
});
