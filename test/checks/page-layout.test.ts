import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { openInProcessCluster } from '../harness/nats-cluster.ts';
import { openBrowser, openPage } from '../ui/browser.ts';
import { findLayoutFaults } from '../ui/layout/faults.ts';
import { listViews, openView, resize } from '../ui/layout/views.ts';
import { createInstallation, type Installation } from '../ui/screenshots/installation.ts';

const WIDTHS_PX = [390, 1_024, 1_920, 1_280];

const browser = await openBrowser();
after(() => browser.close());

test('each kind of layout fault is detected', async (t) => {
  const { page } = await openPage(t, browser, 'about:blank');
  await page.setContent(`
    <p>name<span style="margin-left: -20px">badge</span></p>
    <div style="width: 50px; overflow: auto"><button style="margin-left: 60px">menu</button></div>
    <div style="height: 50px; overflow: hidden"><canvas aria-label="runs"></canvas></div>
    <p style="width: 2000px">wide</p>`);
  assert.deepEqual(await findLayoutFaults(page), [
    'text "namebadge" overlaps "badge"',
    'control "menu" is outside its container',
    'the page scrolls sideways',
    'chart "runs" does not fit',
  ]);
});

test('no page has overlapping text, a control out of reach or a clipped chart', async (t) => {
  const cluster = await openInProcessCluster(['n1', 'n2', 'n3']);
  let installation: Installation | undefined;
  t.after(async () => {
    await installation?.close();
    await cluster.close();
  });
  const { url } = cluster.node(await cluster.leader());
  installation = await createInstallation(url);
  const { page } = await openPage(t, browser, url, { locale: 'en-US', timezoneId: 'UTC', reducedMotion: 'reduce' });
  for (const view of listViews(installation)) {
    await t.test(view.name, async () => {
      await openView(page, url, view);
      const faults: string[] = [];
      for (const width of WIDTHS_PX) {
        await resize(page, width);
        faults.push(...(await findLayoutFaults(page)).map((fault) => `${width} px: ${fault}`));
      }
      assert.ok(faults.length === 0, faults.join('\n'));
      assert.equal(await page.locator('.table-stacked').count(), 0, 'every table has room for its columns at 1280 px');
    });
  }
});
