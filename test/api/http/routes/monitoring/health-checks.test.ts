import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createCallbackGuard } from '../../../../../src/node/delivery/validate-callback.ts';
import { HEALTH_CHECK_URL_CHARS_MAX, HEALTH_CHECKS_MAX } from '../../../../../src/tasks/retries/health-checks.ts';
import { assertProblem, createTestServer, jsonBodyOf } from '../../test-server.ts';

const API = 'https://api.example';
const UP = `${API}/up`;
const SECRET = '$' + '{secret:hunter2}';

function createApi() {
  const { rules } = createCallbackGuard({ allowLoopback: false, allow: [], deny: [], ownAddresses: () => [] });
  const { inject, node } = createTestServer({ callbackRules: rules });
  return {
    node,
    set: (url: string, settings: object) => inject('PUT', '/v1/targets', { json: { url, ...settings } }),
    get: async (path: string) => jsonBodyOf(await inject('GET', path)),
  };
}

test('a target’s concurrency and health check are set and removed independently', async () => {
  const { set, get } = createApi();
  const readSettings = async () => {
    const { items, health_checks } = await get('/v1/targets');
    return [(items as readonly { readonly concurrency: number }[])[0]?.concurrency, health_checks];
  };
  const checks = [{ prefix: API, url: UP }];
  for (const [settings, changed, expected] of [
    [{ concurrency: 400 }, true, [400, undefined]],
    [{ health_check: UP }, true, [400, checks]],
    [{ health_check: UP }, false, [400, checks]],
    [{ concurrency: null }, true, [undefined, checks]],
    [{ concurrency: 5, health_check: UP }, true, [5, checks]],
    [{ health_check: null }, true, [5, undefined]],
    [{ health_check: null }, false, [5, undefined]],
    [{ concurrency: 6, health_check: UP }, true, [6, checks]],
  ] as const) {
    assert.deepEqual((await set(API, settings)).json, { changed }, JSON.stringify(settings));
    assert.deepEqual(await readSettings(), expected, JSON.stringify(settings));
  }
  assertProblem(await set(API, {}), 'validation_failed');
});

test('set-target with a URL path scopes the health check to that path, and refuses a concurrency', async () => {
  const { set } = createApi();
  assert.deepEqual((await set(`${API}/billing`, { health_check: UP })).json, { changed: true });
  assertProblem(await set(`${API}/billing`, { health_check: UP, concurrency: 5 }), 'validation_failed');
});

test('health check prefixes and URLs are normalized', async () => {
  for (const [prefix, url, expected] of [
    ['HTTPS://API.example:443/', 'HTTPS://API.example:443/up#top', { [API]: UP }],
    [`${API}/billing// `, `“${UP}”\n`, { [`${API}/billing`]: UP }],
    [`${API}/billing/*`, '/up?deep=1', { [`${API}/billing`]: `${UP}?deep=1` }],
    [`${API}/a/../Bü#top`, 'http://api.example:9000', { [`${API}/B%C3%BC`]: 'http://api.example:9000/' }],
  ] as const) {
    const { set, node } = createApi();
    assert.equal((await set(prefix, { health_check: url })).status, 200, prefix);
    assert.deepEqual(node.view('healthChecks'), expected);
  }
});

test('an invalid health check prefix or URL is rejected with the cause, and nothing changes', async () => {
  const { set, node } = createApi();
  const long = `/${'ü'.repeat(HEALTH_CHECK_URL_CHARS_MAX / 4)}`;
  for (const [prefix, url, cause] of [
    [`${API}/a?b=c`, UP, /prefix.*remove the query/],
    [`${API}/*/close`, UP, /prefix.*no wildcards/],
    [`${API}/${SECRET}`, UP, /prefix.*secrets/],
    ['https://me:hunter2@api.example', UP, /prefix.*password/],
    ['https://https://api.example', UP, /prefix.*two schemes/],
    [API + long, UP, /prefix.*at most 512/],
    [API, '', /begin with http/],
    [API, 'api.example/up', /begin with http/],
    [API, '//other.example/up', /begin with http/],
    [API, 'xcron://billing/up', /workers/],
    [API, 'https://', /malformed/],
    [API, `${API}/u\u200bp`, /U\+200B/],
    [API, `/up?key=${encodeURIComponent(SECRET)}`, /secrets/],
    [API, 'https://me:hunter2@api.example/up', /password/],
    [API, long, /at most 512/],
    [API, 'http://127.0.0.1:9/up', /may not be called/],
    ['http://localhost:9', '/up', /may not be called/],
  ] as const) {
    const response = await set(prefix, { health_check: url, concurrency: 5 });
    assertProblem(response, url === UP ? 'validation_failed' : 'callback_url_refused');
    assert.match(String(jsonBodyOf(response).detail), cause);
    assert.doesNotMatch(response.text, /hunter2/);
  }
  assert.deepEqual(node.view('operations'), []);
});

test('at the maximum number of health checks, existing ones can still be changed and removed', async () => {
  const { set } = createApi();
  for (let index = 0; index < HEALTH_CHECKS_MAX; index += 1) await set(`${API}/${index}`, { health_check: UP });
  assertProblem(await set(API, { health_check: UP }), 'operation_refused');
  assert.deepEqual((await set(API, { health_check: null })).json, { changed: false });
  for (const health_check of ['/other', null])
    assert.deepEqual((await set(`${API}/0`, { health_check })).json, { changed: true });
  assert.deepEqual((await set(API, { health_check: UP })).json, { changed: true });
});

test('the audit log and cluster history record a health check change as set-target', async () => {
  const { set, get } = createApi();
  await set(`${API}/billing`, { health_check: UP });
  const [record] = (await get('/v1/cluster/audit')).items as readonly Readonly<Record<string, unknown>>[];
  const details = { target: API, health_check: { prefix: `${API}/billing`, url: UP } };
  assert.deepEqual([record?.operation, record?.details], ['set-target', details]);
  assert.match(JSON.stringify(await get('/v1/cluster/history')), /set the health check of https:\S+\/billing"/);
});
