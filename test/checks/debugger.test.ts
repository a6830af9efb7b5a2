import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { StepRecord, TraceRecord } from '../../src/trace/format.ts';
import { readTrace, writeTrace } from '../../src/trace/read-trace.ts';
import type { ClusterHistoryResponse } from '../../src/ui/api/responses.ts';
import { historyReplayUrl, replayUrl } from '../../src/ui/debugger/replay-link.ts';
import { createTask, readJson } from '../harness/client.ts';
import { type NatsCluster, openNatsCluster } from '../harness/nats-cluster.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { simulate } from '../sim/simulate.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

/**
 * Tests the debugger with three nodes of which one is killed, with more data than a page can show, and with corrupt
 * files.
 */

const MEMBERS = ['n1', 'n2', 'n3'];
const rows: string[] = [];
simulate({ seed: 50, steps: 4_000, traceLine: (line) => rows.push(JSON.stringify(line)) });
const simulated = readTrace(`${rows.join('\n')}\n`);
assert.ok(simulated.header !== null);
const { header, lines } = simulated;

const openTrace = (page: Page, name: string, text: string): Promise<void> =>
  page.getByLabel('Trace file').setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(text) });
/**
 * Opens a file while a live trace is shown. The page prompts for confirmation if the live trace has unsaved records,
 * which it has again shortly after each save.
 */
async function openTraceOverLive(page: Page, name: string, text: string, shown: string): Promise<void> {
  await openTrace(page, name, text);
  const confirmButton = page.getByRole('button', { name: 'Open the file' });
  await confirmButton.or(page.getByText(shown)).first().waitFor();
  if (await confirmButton.isVisible()) await confirmButton.click();
  await page.getByText(shown).waitFor();
}
const show = (page: Page, name: string | RegExp): Promise<void> =>
  page.getByRole('navigation', { name: 'Actors' }).getByRole('button', { name }).first().click();
const lane = (page: Page, node: string) => page.locator(`.lane[data-node="${node}"]`);
const waitForRole = (page: Page, node: string, role: string): Promise<void> =>
  lane(page, node).locator('.badge', { hasText: role }).waitFor();

/**
 * Waits until the newest election in the history is that of the current leader. A leader records its election only
 * after it has taken over, and until then the history may show an earlier election of the same node.
 */
async function waitForRecordedElection(cluster: NatsCluster): Promise<{ leader: string; atMs: number; href: string }> {
  const election = { leader: '', atMs: 0, href: '' };
  await until(
    async () => {
      election.leader = await cluster.leader();
      const { url } = cluster.node(election.leader);
      const { items } = (await readJson<Partial<ClusterHistoryResponse>>(`${url}/v1/cluster/history`)).value;
      const newest = items?.find(({ kind }) => kind === 'leader_elected');
      election.atMs = Date.parse(newest?.at ?? '');
      election.href = newest === undefined ? '' : historyReplayUrl(newest);
      return newest?.what.startsWith(`${election.leader} `) === true;
    },
    () => `the history lacks the election of ${election.leader}`,
  );
  return election;
}

describe('the debugger on a three-node cluster', () => {
  let browser: Browser;
  let cluster: NatsCluster;
  let sink: Sink;

  before(async () => {
    // Start the browser first: that builds the dashboard, which a node reads at startup.
    browser = await openBrowser();
    sink = await openSink();
    cluster = await openNatsCluster(MEMBERS);
  });
  // A test that fails after it has killed a node must not cost the next test its quorum.
  afterEach(async () => {
    for (const node of MEMBERS) if (!cluster.nodes.has(node)) await cluster.start(node);
  });
  after(async () => {
    await browser?.close();
    await cluster?.close();
    await sink?.close();
  });

  test('the debugger shows a failover live, steps back through it, and saves and reopens the trace', async (t) => {
    const leader = await cluster.leader();
    const [viewer = '', third = ''] = MEMBERS.filter((node) => node !== leader);
    const { page, pageErrors } = await openPage(t, browser, `${cluster.node(viewer).url}/debug#trace`);
    await page.getByRole('button', { name: 'Watch the cluster' }).click();
    await waitForRole(page, leader, 'leader');
    for (const node of [viewer, third]) await waitForRole(page, node, 'follower');
    await show(page, `${leader} leader`);
    await page.locator('.statechart [data-state="leader"][data-highlighted="true"]').waitFor();

    await createTask(cluster.node(viewer).url, {
      name: 'morning report',
      schedule: '@every 1s',
      callback: { url: `${sink.url}/report` },
    });
    await show(page, /morning report succeeded/);
    await page.getByRole('option', { name: /SUCCEED/ }).click();
    await page.getByRole('region', { name: 'Payload' }).getByText('ExecutionSucceeded').waitFor();
    await page.locator('del', { hasText: /^(attempting|held)$/ }).waitFor();
    await assertAccessible(page, 'a traced run');
    await page.getByRole('button', { name: 'attempt', exact: true }).click();
    await page.locator('.statechart [data-state="responded"][data-highlighted="true"]').waitFor();
    await page.getByRole('button', { name: 'Latest' }).click();
    await show(page, sink.url);
    await page.locator('.statechart [data-state="up"][data-highlighted="true"]').waitFor();
    await show(page, 'Messages');

    await cluster.kill(leader, 'SIGKILL');
    await lane(page, leader).getByText('is unreachable').first().waitFor();
    // On a busy machine, the leader may change again, so either survivor counts.
    const leadsPeer = (node: string, peer: string) =>
      lane(page, node)
        .filter({ has: page.locator('.badge', { hasText: 'leader' }) })
        .locator('.peers', { hasText: peer });
    await leadsPeer(viewer, third).or(leadsPeer(third, viewer)).first().waitFor();
    await assertAccessible(page, 'a member is down');

    await page.getByLabel('Filter events').fill('→ vote ');
    await page
      .getByRole('option')
      .filter({ hasNotText: /vote|missing|omitted/ })
      .first()
      .waitFor({ state: 'detached' });
    await page
      .getByRole('option', { name: /→ vote / })
      .first()
      .click();
    await page.locator('.lane .badge', { hasText: /^candidate$/ }).waitFor();
    await show(page, / candidate$/);
    await page.locator('.statechart [data-state="candidate"][data-highlighted="true"]').waitFor();
    await assertAccessible(page, 'a traced election');

    await cluster.start(leader);
    await show(page, 'Messages');
    await page.getByRole('button', { name: 'Latest' }).click();
    await waitForRole(page, leader, 'follower');

    const [saved] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: 'Save' }).click(),
    ]);
    const chunks: Buffer[] = [];
    for await (const chunk of await saved.createReadStream()) chunks.push(chunk as Buffer);
    const text = Buffer.concat(chunks).toString('utf8');
    assert.equal(readTrace(text).problem, null);
    await openTraceOverLive(page, saved.suggestedFilename(), text, `${saved.suggestedFilename()}:`);
    await show(page, 'morning report scheduled');

    // A trace from a cluster other than the one that served the page.
    await openTrace(page, 'other.jsonl', text.replace(/"clusterId":"[^"]*"/, '"clusterId":"another"'));
    await page.getByText('This trace comes from another cluster, another.').waitFor();
    await openTrace(page, 'newer.jsonl', writeTrace({ ...header, version: 7 }, lines.slice(0, 50)));
    await page.getByText('This trace has format version 7; this xcron reads up to 1.').waitFor();
    await openTrace(page, 'cut.jsonl', rows.join('\n').slice(0, 20_000));
    await page.getByText(/The file is truncated: line \d+ is incomplete\./).waitFor();
    await openTrace(page, 'photo.jpg', 'JFIF');
    await page.getByText('This is not an xcron trace').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the history replays the failover after a leader is killed, and shows the trace of one run', async (t) => {
    const { taskId } = await createTask(cluster.node(await cluster.leader()).url, {
      schedule: '@every 1s',
      callback: { url: `${sink.url}/replayed` },
    });
    const { leader: killed } = await waitForRecordedElection(cluster);
    await cluster.kill(killed, 'SIGKILL');
    const { leader: next, atMs, href } = await waitForRecordedElection(cluster);
    const voter = MEMBERS.find((node) => node !== killed && node !== next);
    // The replay needs the trace of the new leader, and a node omits the trace of a peer that responds slowly.
    const { url } = cluster.node(next);
    const { page, pageErrors } = await openPage(t, browser, `${url}/#/cluster`);
    await page
      .getByRole('link', { name: `Replay: ${next} became the leader` })
      .and(page.locator(`[href="${href}"]`))
      .click();
    const last = page.getByRole('listitem').last();
    await last.getByText(/^At this time/).waitFor();
    const electionStep = page.getByText(`${next} has a majority of the votes with the vote of ${voter}.`);
    const nextButton = page.getByRole('button', { name: 'Next step' });
    for (let steps = 0; (await electionStep.count()) === 0; steps += 1) {
      assert.ok(steps < 60 && (await nextButton.isEnabled()), 'the replay reaches the election');
      await nextButton.press('Enter');
    }
    await assertAccessible(page, 'a replay');
    await page.setViewportSize({ width: 390, height: 844 });
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 390);
    await show(page, `${next} leader`);
    await page.locator('[data-state="leader"][data-highlighted="true"]').waitFor();

    // On a busy machine, further elections may follow, so this range ends with the first one. A new fragment loads no
    // new document, so the old view remains for a moment.
    await page.goto(page.url().replace(/&to=.*/, `&to=${new Date(atMs).toISOString()}`));
    await electionStep.first().waitFor({ state: 'detached' });
    while (await nextButton.isEnabled()) await nextButton.press('Enter');
    await page.getByText(`At the end, ${next} is the leader.`).waitFor();
    await page.getByRole('region', { name: killed, exact: true }).getByText('is unreachable').waitFor();
    await page.locator('.arrow-label', { hasText: 'no data' }).first().waitFor({ state: 'attached' });
    assert.equal(await page.locator('.arrow-lost').count(), 0);
    await show(page, 'Messages');
    await lane(page, killed).locator('.span-no-data').waitFor();
    assert.equal(await lane(page, killed).locator('.span-follower').count(), 0);
    await Promise.all([page.waitForResponse(/heartbeats=true/), page.getByLabel('Show heartbeats').check()]);
    await page.getByRole('listbox').press('End');
    await page.getByLabel('Filter events').fill('heartbeat');
    await page
      .locator('.actor-events bdi', { hasText: /^(← heartbeat n\d · → heartbeat-answer n\d|→ heartbeat n\d n\d)$/ })
      .first()
      .waitFor();

    const missingStart = page.getByText('no longer have that part');
    assert.equal(await missingStart.count(), 0);
    await page.goto(new URL(replayUrl(atMs - 2 * 86_400_000, atMs), url).href);
    await missingStart.waitFor();
    await page.getByText(/No trace is retained for [\d-]+ [\d:]+ to [\d-]+ [\d:]+/).waitFor();
    await cluster.start(killed);

    // The leader may have been killed before it claimed the first run, so the run need not exist yet.
    const readRun = async () => (await readJson<{ state?: string }>(`${url}/v1/tasks/${taskId}/executions/1`)).value;
    await until(
      async () => (await readRun()).state === 'succeeded',
      () => 'run 1 has not succeeded',
    );
    await page.goto(`${url}/debug#actor=run:${taskId}/1`);
    await page.locator('[data-state="succeeded"][data-highlighted="true"]').waitFor();

    await page.goto(`${url}/debug#from=2020-01-01T00:00:00Z&to=2020-01-01T00:01:00Z`);
    await page.getByText('No trace is retained for 2020-01-01').waitFor();
    await page.getByRole('button', { name: 'Watch the cluster' }).click();
    await page.locator('.lane .badge', { hasText: 'leader' }).first().waitFor();
    await page.waitForURL(/#live$/);
    assert.deepEqual(pageErrors, []);
  });

  test('the debugger works on a phone, in dark mode, under a base path and with a token', async (t) => {
    const environment = { XCRON_API_TOKEN: 'correct-horse-battery-staple', XCRON_HTTP_BASE_PATH: '/scheduler' };
    const folder = mkdtempSync(join(tmpdir(), 'xcron-debugger-'));
    const protectedNode = await startNodeProcess(folder, { environment });
    t.after(async () => {
      await protectedNode.kill('SIGKILL');
      removeOwn(folder);
    });
    const phone = { viewport: { width: 360, height: 690 }, colorScheme: 'dark', hasTouch: true } as const;
    const base = `${protectedNode.url.replace(/\/scheduler$/, '')}/scheduler`;
    const { page, pageErrors } = await openPage(t, browser, `${base}/debug#trace`, phone);
    await page.getByText('This node requires a token').waitFor();
    await page.getByLabel('API token').fill(environment.XCRON_API_TOKEN);
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('button', { name: 'Watch the cluster' }).click();
    await waitForRole(page, 'n1', 'leader');
    await assertAccessible(page, 'live, on a phone, in dark mode');
    await openTraceOverLive(page, 'seed-50.jsonl', `${rows.join('\n')}\n`, '--seed 50 --steps 4000');
    await show(page, / leader$/);
    await assertAccessible(page, 'a file, on a phone, in dark mode');
    const [width, inner] = await page.evaluate<[number, number]>('[document.documentElement.scrollWidth, innerWidth]');
    assert.equal(width, inner, 'the page does not overflow horizontally');
    assert.ok(
      await page.evaluate<boolean>(`(() => {
        const of = (found) => document.querySelector(found).getBoundingClientRect();
        const [place, state] = [of('.statechart'), of('.statechart [data-highlighted="true"]')];
        return state.left >= place.left && state.right <= place.right && state.top >= place.top && state.bottom <= place.bottom;
      })()`),
      'the highlighted state is in view',
    );
    await page.getByRole('listbox').press('Home');
    await page.getByRole('listbox').press('ArrowDown');
    await page.getByText('after event 2').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the debugger stays responsive at 10,000 events a second and more, and reports dropped records', async (t) => {
    const [first = ''] = cluster.nodes.keys();
    const { page } = await openPage(t, browser, 'about:blank');
    const steps = lines.filter((line): line is StepRecord => line.what === 'step');
    let polls = 0;
    let isFlooding = false;
    await page.route('**/v1/debug/trace**', (route) => {
      polls += 1;
      // The trace stays at 20,000 lines until the test has seen that number.
      const recordsPerPoll = isFlooding ? 10_000 : polls <= 8 ? 2_500 : 0;
      const items: TraceRecord[] = Array.from({ length: recordsPerPoll }, (_, at) => {
        const line = steps[(polls * recordsPerPoll + at) % steps.length] as StepRecord;
        return { ...line, atMs: polls * 250 + at / 10 };
      });
      const nodes = header.nodes.map((node_id) => ({ node_id, answered: true, skipped: 0, restarted: false }));
      return route.fulfill({ json: { header: { ...header, source: 'live' }, cursor: `n1:1:${polls}`, nodes, items } });
    });
    await page.goto(`${cluster.node(first).url}/debug#trace`);
    await page.getByRole('button', { name: 'Watch the cluster' }).click();
    await page.evaluate(`{ window.longestMs = 0; window.frames = 0; let last = performance.now();
      const frame = (now) => { longestMs = Math.max(longestMs, now - last); last = now; frames += 1; requestAnimationFrame(frame); };
      requestAnimationFrame(frame); }`);
    await page.getByLabel('Show heartbeats').check();
    await page.getByText('20,000', { exact: true }).waitFor();
    const frameStats = await page.evaluate<{ frames: number; longestMs: number }>('({ frames, longestMs })');
    t.diagnostic(`${frameStats.frames} frames, the longest ${Math.round(frameStats.longestMs)} ms`);
    isFlooding = true;
    await page.getByText(/^Sampled trace: [\d,]+ lines were omitted$/).waitFor();
    await page.getByText(/oldest [\d,]+ lines were dropped/).waitFor();
    await page.getByRole('button', { name: 'Previous event' }).click();
    await page.getByRole('button', { name: 'Latest', pressed: false }).waitFor();
    await show(page, /^n2 /);
  });
});
