import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createApiClient } from '../../src/ui/api/client.ts';
import { type SearchResults, searchTasksAndRuns } from '../../src/ui/search/query.ts';
import { parseRunId, searchPagesAndActions } from '../../src/ui/search/results.ts';

const task = (id: string, name: string | null, key: string | null) => ({
  id,
  name,
  key,
  callback: { url: 'https://api.example/billing' },
});
const RUN = {
  id: '7-1700000000000',
  run: 3,
  state: 'failed',
  scheduled_at: '2023-11-14T22:13:20.000Z',
  ended_at: null,
};

/**
 * Searches against a fake node that serves these responses, keyed by path and query. Other task queries return an empty
 * page.
 */
async function search(text: string, responses: Readonly<Record<string, unknown>>) {
  const requests: string[] = [];
  const fetch: typeof globalThis.fetch = async (url) => {
    const { pathname, searchParams } = new URL(String(url));
    for (const name of ['order', 'limit', 'consistency']) searchParams.delete(name);
    const key = searchParams.size === 0 ? pathname : `${pathname}?${searchParams}`;
    requests.push(key);
    const response = responses[key] ?? (pathname === '/v1/tasks' ? { items: [], next_cursor: null } : undefined);
    return response === undefined
      ? Response.json({ code: 'task_not_found' }, { status: 404 })
      : Response.json(response);
  };
  const client = createApiClient({ base: 'http://node/', token: () => null, onUnauthorized: () => {}, fetch });
  let last: SearchResults = { results: [], isTruncated: false };
  const onResults = (results: SearchResults): void => {
    last = results;
  };
  const problem = await searchTasksAndRuns({
    client,
    listPath: 'v1/tasks',
    text,
    signal: new AbortController().signal,
    onResults,
  });
  return { titles: last.results.map(({ title }) => title), isTruncated: last.isTruncated, problem, requests };
}

test('the search matches names, keys, tags, URLs and payloads, and lists each task once', async () => {
  const billing = task('1', 'billing', 'job-3');
  const other = task('2', null, 'other');
  const results = await search('billing', {
    '/v1/tasks?name=billing': { items: [billing], next_cursor: null },
    '/v1/tasks?search=billing': { items: [other, billing], next_cursor: 'more' },
  });
  assert.deepEqual([results.titles, results.isTruncated, results.problem], [['billing', 'other'], true, null]);
  assert.deepEqual(
    results.requests.toSorted(),
    ['key', 'name', 'payload', 'search', 'tag'].map((by) => `/v1/tasks?${by}=billing`),
  );
});

test('the search finds a run by its webhook-id and a task by its ID', async () => {
  const responses = {
    '/v1/tasks/7': task('7', 'report', null),
    '/v1/tasks/7/executions': { items: [{ ...RUN, attempts: [] }], next_cursor: null },
  };
  assert.deepEqual((await search(RUN.id, responses)).titles, ['Run 3 of report', 'report']);
  assert.deepEqual((await search('7', responses)).titles, ['report']);
  const gone = await search('8', responses);
  assert.deepEqual([gone.titles, gone.problem], [[], null]);
  assert.deepEqual(parseRunId('7-run-12'), { taskId: '7', id: '7-run-12', run: 12 });
  assert.equal(parseRunId('2027-01-01'), null);
});

test('the search matches actions by word prefix, and only for roles that may run them', () => {
  const titles = (text: string, role: 'viewer' | 'editor' | 'operator') =>
    searchPagesAndActions(text, role).map((one) => one.title);
  assert.deepEqual(titles('pau sch', 'operator'), ['Pause all scheduling']);
  assert.deepEqual(titles('pause', 'editor'), []);
  assert.deepEqual(titles('new', 'editor'), ['New task']);
  assert.ok(titles('', 'viewer').includes('Cluster'));
});

test('aborting a search aborts all of its requests, and reports no results', async () => {
  const signals: AbortSignal[] = [];
  const fetch: typeof globalThis.fetch = (_url, init) =>
    new Promise((_resolve, reject) => {
      const signal = init?.signal ?? assert.fail('the request has no signal');
      signals.push(signal);
      signal.addEventListener('abort', reject);
    });
  const client = createApiClient({ base: 'http://node/', token: () => null, onUnauthorized: () => {}, fetch });
  const controller = new AbortController();
  const onResults = (): void => assert.fail('an aborted search reported results');
  const searched = searchTasksAndRuns({
    client,
    listPath: 'v1/tasks',
    text: 'billing',
    signal: controller.signal,
    onResults,
  });
  controller.abort();
  assert.deepEqual(new Set(signals.map(({ aborted }) => aborted)), new Set([true]));
  assert.equal(await searched, null);
});
