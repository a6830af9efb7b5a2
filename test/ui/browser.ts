// @needs chromium-headless-shell

import type { TestContext } from 'node:test';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import { CHROMIUM, programOf } from '../../ops/tools/system-tools.ts';
import { ensureBuilt, PAGES } from '../../src/cli/launch/build.mjs';
import { ROOT } from '../support/project-files.ts';

// The dashboard is built at import time rather than when a browser opens, because a node reads its files at startup.
if (!(await ensureBuilt(ROOT, console.error, [PAGES]))) throw new Error('the dashboard could not be built');

/** Launches a real Chromium that cannot reach any other machine. */
export async function openBrowser(loopbackSite?: string): Promise<Browser> {
  const alias = loopbackSite === undefined ? '' : `MAP *.${loopbackSite} 127.0.0.1, `;
  return chromium.launch({
    executablePath: programOf(CHROMIUM),
    // Chromium cannot use its sandbox as root, which is acceptable because it opens only our own pages. Name resolution
    // is disabled for everything but loopback.
    args: [
      '--no-sandbox',
      '--disable-dev-shm-usage',
      `--host-resolver-rules=${alias}MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost`,
    ],
  });
}

export interface WatchedPage {
  readonly page: Page;
  /** The errors that the page reported, and any requests to other hosts. Tests expect this list to be empty. */
  readonly pageErrors: readonly string[];
}

const DESKTOP = { width: 1280, height: 800 };

export async function openPage(
  t: TestContext,
  browser: Browser,
  url: string,
  options: Parameters<Browser['newContext']>[0] = {},
): Promise<WatchedPage> {
  // The pages show times in the browser's zone, which would otherwise be that of the machine.
  const context: BrowserContext = await browser.newContext({ viewport: DESKTOP, timezoneId: 'UTC', ...options });
  t.after(() => context.close());
  const page = await context.newPage();
  // The timeout only ends a test that would otherwise hang.
  page.setDefaultTimeout(60_000);
  const pageErrors: string[] = [];
  const { origin } = new URL(url);
  page.on('pageerror', (error) => pageErrors.push(`error: ${error.message}`));
  page.on('console', (message) => {
    // The console also logs failed requests. The page shows its own message for those, which the tests check.
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
      pageErrors.push(`console: ${message.text()}`);
  });
  page.on('request', (request) => {
    if (!request.url().startsWith(origin)) pageErrors.push(`asked ${request.url()}`);
  });
  await page.goto(url);
  return { page, pageErrors };
}
