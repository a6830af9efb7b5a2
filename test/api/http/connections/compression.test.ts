import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestServer } from '../test-server.ts';

const BROWSER = { 'user-agent': 'Mozilla/5.0 (X11; Linux x86_64)', 'accept-encoding': 'gzip, deflate, br' };

test('long responses are compressed for browsers but not for other clients', async (t) => {
  const server = createTestServer();
  const json = { name: 'x'.repeat(200), schedule: '@yearly', callback: { url: 'https://example.com/' } };
  for (let task = 0; task < 5; task += 1) await server.inject('POST', '/v1/tasks', { json });
  const { port } = await server.http.listen('127.0.0.1', 0);
  t.after(() => server.http.close());
  const encodingOf = async (path: string, headers: Readonly<Record<string, string>>) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers });
    assert.ok((await response.json()) !== null);
    return response.headers.get('content-encoding');
  };
  assert.equal(await encodingOf('/v1/tasks', BROWSER), 'gzip');
  // Node's fetch also sends accept-encoding: gzip.
  assert.equal(await encodingOf('/v1/tasks', {}), null);
  assert.equal(await encodingOf('/v1/tasks', { ...BROWSER, 'accept-encoding': 'gzip;q=0, deflate' }), null);
  assert.equal(await encodingOf('/v1/tasks?limit=1&tag=none', BROWSER), null, 'a short response');
});
