/** Every page of the web UI, in the states that have a layout of their own. */
import type { Page, Request } from 'playwright-core';
import { calendarUrl, inspectorUrl, limitUrl, runUrl, targetUrl } from '../../../src/ui/route.ts';
import { until } from '../../harness/wait.ts';
import { CALENDAR, type Installation, LIMIT } from '../screenshots/installation.ts';

interface View {
  readonly name: string;
  /** Relative to the node's URL. */
  readonly path: string;
  /** A selector that matches once the page shows its data, so that an empty page cannot pass. */
  readonly shows: string;
  readonly prepare?: (page: Page) => Promise<void>;
}

const ROW = 'tbody tr';
const CHART = '.statechart svg';
const LONG_NAME = 'text=Send the revenue report';

const click = (selector: string) => (page: Page) => page.locator(selector).first().click();

async function search(page: Page): Promise<void> {
  await page.locator('.search-button').click();
  await page.getByRole('dialog').getByRole('combobox').fill('revenue');
}

export const listViews = ({ failedTaskId, failedJobId, retriedTaskId, target }: Installation): readonly View[] => [
  { name: 'overview', path: '#/now', shows: LONG_NAME },
  { name: 'tasks', path: '#/tasks', shows: LONG_NAME },
  { name: 'task', path: `#/tasks/${failedTaskId}`, shows: ROW },
  { name: 'task with a wait', path: `#/tasks/${retriedTaskId}`, shows: 'text=HTTP 200' },
  { name: 'selected tasks', path: '#/tasks?health=failing', prepare: click('tbody input'), shows: '.selection-bar' },
  { name: 'failed run', path: runUrl(failedTaskId, 1), shows: CHART },
  { name: 'task editor', path: `#/tasks/${failedTaskId}/edit`, shows: '.times' },
  { name: 'retried run', path: runUrl(retriedTaskId, 1), shows: CHART },
  { name: 'new task', path: '#/new', prepare: click('.more-policies summary'), shows: '.editor' },
  { name: 'jobs', path: '#/jobs', shows: ROW },
  { name: 'job', path: `#/tasks/${failedJobId}`, shows: ROW },
  { name: 'job run', path: runUrl(failedJobId, 1), shows: CHART },
  { name: 'runs', path: '#/runs', shows: LONG_NAME },
  { name: 'failed runs', path: '#/failed', prepare: click('.cause-name'), shows: ROW },
  { name: 'missed runs', path: '#/missed', shows: '.run-table' },
  { name: 'targets', path: '#/targets', shows: ROW },
  { name: 'target', path: targetUrl(target), shows: LONG_NAME },
  { name: 'workers', path: '#/workers', shows: ROW },
  { name: 'limits', path: '#/limits', shows: ROW },
  { name: 'limit', path: limitUrl(LIMIT), shows: ROW },
  { name: 'calendars', path: '#/calendars', shows: ROW },
  { name: 'calendar', path: calendarUrl(CALENDAR), shows: LONG_NAME },
  { name: 'cluster', path: '#/cluster', shows: ROW },
  { name: 'search', path: '#/nowhere', prepare: search, shows: LONG_NAME },
  { name: 'debugger of a node', path: inspectorUrl('node', 'n1'), shows: CHART },
  { name: 'debugger of a task', path: inspectorUrl('task', failedTaskId), shows: CHART },
  { name: 'debugger of a run', path: inspectorUrl('run', `${failedTaskId}/1`), shows: CHART },
  { name: 'debugger of a target', path: inspectorUrl('target', target), shows: CHART },
  { name: 'traces', path: 'debug#trace', shows: 'text=Live actors' },
  { name: 'sandbox', path: 'sandbox', prepare: click('role=button[name="Next step"]'), shows: 'h1' },
];

/** Resize observers run in the first frame, and the second shows their effects. */
const waitForFrames = (page: Page) =>
  page.evaluate(
    'document.fonts.ready.then(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))))',
  );

/** Resolves when the view shows its data and all of its requests have a response. */
export async function openView(page: Page, url: string, view: View): Promise<void> {
  const pending = new Set<Request>();
  const onRequest = (request: Request): void => {
    const forget = () => pending.delete(request);
    pending.add(request);
    request.response().then(forget, forget);
  };
  await page.goto(new URL(view.path, url).href);
  page.on('request', onRequest);
  try {
    await waitForFrames(page);
    await view.prepare?.(page);
    await page.locator(view.shows).first().waitFor();
    await until(
      async () => (await page.locator('.skeleton').count()) === 0 && pending.size === 0,
      () => `${view.name} is still loading: ${[...pending].map((request) => request.url())}`,
    );
  } finally {
    page.off('request', onRequest);
  }
}

export async function resize(page: Page, width: number, height = 800): Promise<void> {
  await page.setViewportSize({ width, height });
  // Sticky elements cover the text of a scrolled page by design.
  await page.evaluate('scrollTo(0, 0)');
  await waitForFrames(page);
}
