/** `npm run screenshots` starts three nodes, fills them, and writes the pictures of the manual to docs/images. */
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { inspectorUrl, runUrl } from '../../../src/ui/route.ts';
import { openInProcessCluster } from '../../harness/nats-cluster.ts';
import { ROOT } from '../../support/project-files.ts';
import { openBrowser } from '../browser.ts';
import { createInstallation } from './installation.ts';

interface Screenshot {
  readonly name: string;
  /** Relative to the node's URL. */
  readonly path: string;
  readonly heightPx: number;
  /** Resolves when the page shows what the picture is about. */
  prepare(page: Page): Promise<void>;
}

const WIDTH_PX = 1280;
/** Charts and diagrams are drawn after the text of a page. */
const DRAWING_MS = 1_500;
const SANDBOX_STEPS_MAX = 60;

const waitForText = (text: string) => (page: Page) => page.getByText(text).first().waitFor();

async function selectFailedAttempt(page: Page): Promise<void> {
  await page.getByRole('option', { name: /RETRY/ }).first().click();
  await page.getByRole('region', { name: 'Payload' }).getByText('500', { exact: true }).waitFor();
}

async function stepUntilDelivered(page: Page): Promise<void> {
  for (let step = 0; step < SANDBOX_STEPS_MAX; step += 1) {
    await page.getByRole('button', { name: 'Next step' }).press('Enter');
    if (await page.getByText('1 request received').isVisible()) return;
  }
  throw new Error(`the sandbox delivered no callback in ${SANDBOX_STEPS_MAX} steps`);
}

const listScreenshots = (retriedTaskId: string): readonly Screenshot[] => [
  { name: 'overview', path: '#/now', heightPx: 900, prepare: waitForText('401') },
  { name: 'tasks', path: '#/tasks', heightPx: 720, prepare: waitForText('Back up the database') },
  { name: 'jobs', path: '#/jobs', heightPx: 560, prepare: waitForText('send-receipt') },
  { name: 'run', path: runUrl(retriedTaskId, 1), heightPx: 620, prepare: waitForText('Timeline') },
  { name: 'cluster', path: '#/cluster', heightPx: 720, prepare: waitForText('succeeded: 200') },
  {
    name: 'debugger',
    path: inspectorUrl('run', `${retriedTaskId}/1`),
    heightPx: 900,
    prepare: selectFailedAttempt,
  },
  { name: 'sandbox', path: 'sandbox', heightPx: 936, prepare: stepUntilDelivered },
];

async function capture(browser: Browser, url: string, screenshot: Screenshot): Promise<void> {
  const { name, path, heightPx, prepare } = screenshot;
  const page = await browser.newPage({
    viewport: { width: WIDTH_PX, height: heightPx },
    locale: 'en-US',
    timezoneId: 'UTC',
  });
  await page.goto(new URL(path, url).href);
  await prepare(page);
  await page.waitForTimeout(DRAWING_MS);
  const file = `docs/images/${name}.png`;
  const image = await page.screenshot({ path: join(ROOT, file), animations: 'disabled' });
  console.log(`${file}: ${Math.round(image.length / 1_000)} KB`);
  await page.close();
}

const browser = await openBrowser();
const cluster = await openInProcessCluster(['n1', 'n2', 'n3']);
try {
  const { url } = cluster.node(await cluster.leader());
  const installation = await createInstallation(url);
  try {
    await installation.simulateTraffic();
    for (const screenshot of listScreenshots(installation.retriedTaskId)) await capture(browser, url, screenshot);
  } finally {
    await installation.close();
  }
} finally {
  await browser.close();
  await cluster.close();
}
