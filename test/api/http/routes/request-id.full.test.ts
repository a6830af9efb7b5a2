import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { RECORDED_RESPONSE_CHARS_MAX } from '../../../../src/api/http/limits.ts';
import { COMMAND_RESULT_RETENTION_MS } from '../../../../src/tasks/limits.ts';
import { sanitizeTraceRecord } from '../../../../src/trace/sanitize-line.ts';
import { type ServedCluster, serveCluster } from '../../../harness/served-cluster.ts';

const TOKEN = 'a-token-that-is-long-enough-for-a-node';
const TASK = { schedule: '0 0 29 2 *', callback: { url: 'http://127.0.0.1:9/' } };

describe('a request with an id', () => {
  let served: ServedCluster;
  before(async () => {
    served = await serveCluster(['n1', 'n2', 'n3'], Date.UTC(2027, 0, 1), TOKEN);
    // Requests now go to a follower.
    await served.loseLeader();
  });
  after(() => served.stop());

  const send = (method, path, json?, headers = {}) =>
    served.request(method, path, { json, headers: { authorization: `Bearer ${TOKEN}`, ...headers } });
  const put = (key, fields = {}) => send('PUT', `/v1/tasks/key:${key}`, { ...TASK, ...fields });
  const stateOf = async (key) => (await send('GET', `/v1/tasks/key:${key}`)).json.state;
  const entries = () => served.cluster.leader().entries();

  let idCount = 0;
  function copiesOf(method, path, json?, headers = {}) {
    idCount += 1;
    const first = { 'xcron-request-id': `id-${idCount}`, ...headers };
    return {
      first: (more = {}) => send(method, path, json, { ...first, ...more }),
      retry: (more = {}) => send(method, path, json, { ...first, 'xcron-request-retry': 'true', ...more }),
    };
  }

  test('does not cancel a later task after its retry found none, even under a new leader', async () => {
    const cancel = copiesOf('DELETE', '/v1/tasks/key:absent');
    assert.equal((await cancel.retry()).status, 404);
    await put('absent');
    await served.loseLeader();
    assert.deepEqual([(await cancel.first()).status, (await cancel.retry()).status], [404, 404]);
    assert.equal(await stateOf('absent'), 'scheduled');
  });

  test('commits nothing for a first copy that changes nothing, and one entry for one that does', async () => {
    await put('same');
    const countEntries = () => entries().filter((entry) => entry.includes('"by":"token"')).length;
    const count = countEntries();
    assert.equal((await copiesOf('PUT', '/v1/tasks/key:same', TASK).first()).headers['xcron-result'], 'unchanged');
    assert.equal((await copiesOf('POST', '/v1/tasks/bulk', { tasks: [{ ...TASK, key: 'same' }] }).first()).status, 200);
    assert.equal((await copiesOf('DELETE', '/v1/tasks/key:none').first()).status, 404);
    assert.equal((await copiesOf('POST', '/v1/tasks/bulk/cancel', { filter: { tag: 'none' } }).first()).json.done, 0);
    const dryRun = { filter: { all: true }, dry_run: true };
    assert.equal((await copiesOf('POST', '/v1/tasks/bulk/cancel', dryRun).retry()).status, 200);
    assert.equal(countEntries(), count);
    assert.equal((await copiesOf('DELETE', '/v1/tasks/key:same').first()).status, 200);
    assert.equal(countEntries(), count + 1);
  });

  test('gets its original outcome after other clients have reverted it', async () => {
    const created = copiesOf('PUT', '/v1/tasks/key:reverted', TASK);
    const { id } = (await created.retry()).json;
    assert.equal((await created.first()).headers['xcron-result'], 'created');
    const renamed = copiesOf('PATCH', '/v1/tasks/key:reverted', { name: 'new' }, { 'if-match': '"1"' });
    await renamed.first();
    assert.equal((await renamed.retry()).json.name, 'new');
    await send('DELETE', `/v1/tasks/${id}`);
    const { status, headers, json } = await created.retry();
    assert.deepEqual([status, headers['xcron-result'], json.id], [201, 'created', id]);
    assert.equal(await stateOf('reverted'), 'cancelled');
  });

  test('replays a bulk action, and leaves tasks that match only later', async () => {
    await put('bulk-1', { tags: ['bulk'] });
    const cancel = copiesOf('POST', '/v1/tasks/bulk/cancel', { filter: { tag: 'bulk' } });
    const { text } = await cancel.first();
    await put('bulk-2', { tags: ['bulk'] });
    assert.deepEqual([(await cancel.retry()).text, (await cancel.first()).text], [text, text]);
    assert.deepEqual([await stateOf('bulk-1'), await stateOf('bulk-2')], ['cancelled', 'scheduled']);
  });

  test('skips one run', async () => {
    await put('skipped');
    const skip = copiesOf('POST', '/v1/tasks/key:skipped/skip', {});
    const { json } = await skip.first();
    assert.deepEqual((await skip.retry()).json, json);
    assert.equal((await send('GET', '/v1/tasks/key:skipped')).json.next_at, json.next_at);
  });

  test('gets its response, and has no late effect, if its task is too large to record', async () => {
    const large = { ...TASK, callback: { ...TASK.callback, body: 'x'.repeat(RECORDED_RESPONSE_CHARS_MAX - 100) } };
    await put('large', large);
    const unchanged = copiesOf('PUT', '/v1/tasks/key:large', large);
    for (const { status, headers, json } of [await unchanged.retry(), await unchanged.retry()])
      assert.deepEqual([status, headers['xcron-result'], json.callback?.body], [200, 'unchanged', large.callback.body]);
    await send('DELETE', '/v1/tasks/key:large');
    assert.equal((await unchanged.first()).headers['xcron-result'], 'unchanged');
    assert.equal(await stateOf('large'), 'cancelled');
  });

  test('is another request if its token or its content differs', async () => {
    const { token } = (await send('POST', '/v1/tokens', { name: 'ci', role: 'editor' })).json;
    const create = copiesOf('POST', '/v1/tasks', TASK);
    const responses = [
      await create.first(),
      await create.retry(),
      await create.retry({ authorization: `Bearer ${token}` }),
      await send('POST', '/v1/tasks', { ...TASK, name: 'other' }, { 'xcron-request-id': `id-${idCount}` }),
    ];
    const ids = responses.map(({ json }) => json.id);
    assert.deepEqual(
      ids.map((id) => ids.indexOf(id)),
      [0, 0, 2, 3],
    );
  });

  test('keeps the meaning of an Idempotency-Key beside it', async () => {
    const key = { 'idempotency-key': 'order-1' };
    const { id } = (await copiesOf('POST', '/v1/tasks', TASK, key).first()).json;
    assert.equal((await copiesOf('POST', '/v1/tasks', TASK, key).first()).json.id, id);
    const reused = await copiesOf('POST', '/v1/tasks', { ...TASK, name: 'other' }, key).first();
    assert.equal(reused.json.code, 'idempotency_key_reused');
  });

  test('never stores a new token, and hides a stored response from traces', async () => {
    const { token } = (await copiesOf('POST', '/v1/tokens', { name: 'new', role: 'viewer' }).retry()).json;
    assert.ok(!entries().some((entry) => entry.includes(token)));
    const secret = { ...TASK, callback: { ...TASK.callback, headers: { 'x-api-key': 'private' } } };
    await put('secret', secret);
    await copiesOf('PUT', '/v1/tasks/key:secret', secret).retry();
    const data = entries().at(-1);
    assert.match(data, /recordedResponse.*x-api-key/);
    const [traced] = sanitizeTraceRecord({ what: 'step', wrote: [{ index: 1, term: 1, kind: 'events', data }] }).wrote;
    assert.match(traced.data, /"recordedResponse":"…"/);
  });

  test('is refused if a header is malformed', async () => {
    for (const headers of [
      { 'xcron-request-id': 'a b' },
      { 'xcron-request-id': 'a'.repeat(65) },
      { 'xcron-request-retry': '1' },
    ]) {
      const { status, json } = await copiesOf('POST', '/v1/tasks', TASK).first(headers);
      assert.deepEqual([status, /^Xcron-Request-/.test(json.detail)], [400, true]);
    }
  });

  test('is remembered for ten minutes', async () => {
    const cancel = copiesOf('DELETE', '/v1/tasks/key:expired');
    await cancel.retry();
    await put('expired');
    await served.advanceTo(served.clock.nowMs() + COMMAND_RESULT_RETENTION_MS - 30_000);
    assert.equal((await cancel.first()).status, 404);
    for (let sweep = 0; sweep < 2; sweep += 1)
      await served.advanceTo(served.clock.nowMs() + COMMAND_RESULT_RETENTION_MS);
    assert.equal((await cancel.first()).status, 200);
  });
});
