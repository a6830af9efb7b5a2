import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  buildRequestHeaders,
  CALLBACK_HEADER_VALUE_CHARS_MAX,
  CALLBACK_HEADERS_MAX,
  checkCallbackHeaders,
} from '../../../../src/node/delivery/http/callback-headers.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from './sender-fixture.ts';
import { startHttpTarget } from './test-servers.ts';

const errorPaths = (headers: Record<string, string>): string[] => {
  const checked = checkCallbackHeaders(headers);
  return checked.ok ? [] : checked.error.map(({ path }) => path);
};

test('header validation accepts ordinary headers', () => {
  assert.deepEqual(
    errorPaths({ Authorization: 'Bearer x', 'X-Trace': 'a\tb', 'content-type': 'text/plain', empty: '' }),
    [],
  );
});

test('header validation rejects reserved and hop-by-hop headers, case-insensitively', () => {
  const names = [
    'Host',
    'content-length',
    'Transfer-Encoding',
    'CONNECTION',
    'keep-alive',
    'Upgrade',
    'Expect',
    'TE',
    'Trailer',
  ];
  names.push('Proxy-Connection', 'webhook-id', 'Webhook-Timestamp', 'webhook-signature', 'xcron-task-id', 'XCRON-x');
  for (const name of names) assert.deepEqual(errorPaths({ [name]: 'x' }), [`/${name}`], name);
});

test('a header error has a JSON Pointer to the header, and never includes its value', () => {
  const checked = checkCallbackHeaders({
    'a/b~c': 'x',
    good: 'x',
    bad: 'secret\r\nx: y',
    né: 'x',
    '': 'x',
    nul: '\0',
    é: 'x',
  });
  assert.ok(!checked.ok);
  assert.deepEqual(
    checked.error.map(({ path }) => path),
    ['/a~1b~0c', '/bad', '/né', '/', '/nul', '/é'],
  );
  assert.ok(!JSON.stringify(checked.error).includes('secret'));
  assert.deepEqual(errorPaths({ twice: '1', Twice: '2' }), ['/Twice']);
  assert.deepEqual(errorPaths({ utf8: 'é' }), ['/utf8']);
});

test('header validation enforces the limits on count, name length, value length and total size', () => {
  const many = Object.fromEntries(Array.from({ length: CALLBACK_HEADERS_MAX + 1 }, (_, n) => [`h${n}`, 'x']));
  assert.deepEqual(errorPaths(many), ['']);
  assert.deepEqual(errorPaths({ long: 'x'.repeat(CALLBACK_HEADER_VALUE_CHARS_MAX) }), []);
  assert.deepEqual(errorPaths({ long: 'x'.repeat(CALLBACK_HEADER_VALUE_CHARS_MAX + 1) }), ['/long']);
  assert.deepEqual(errorPaths({ a: 'x'.repeat(4_000), b: 'x'.repeat(4_000) }), ['']);
  assert.deepEqual(errorPaths({ ['n'.repeat(129)]: 'x' }), [`/${'n'.repeat(129)}`]);
});

test('a stored task’s reserved headers are dropped when the request is built', () => {
  const headers = {
    'Webhook-Id': 'forged',
    host: 'other',
    'Content-Type': 'text/plain',
    'transfer-encoding': 'chunked',
    'x-a': '1',
  };
  const request = createCallbackRequest('http://example.com/', { headers, executionId: 'e-1' });
  const wire = buildRequestHeaders(request, 1_700_000_000_999, 'xcron/1');
  const pairs = wire.flatMap((each, index) => (index % 2 === 0 ? [[each, wire[index + 1]]] : []));
  assert.deepEqual(pairs, [
    ['Content-Type', 'text/plain'],
    ['x-a', '1'],
    ['user-agent', 'xcron/1'],
    ['webhook-id', 'e-1'],
    ['webhook-timestamp', '1700000000'],
    ['xcron-task-id', '289057701458138645'],
    ['xcron-scheduled-at', '2026-01-02T03:04:05.006Z'],
    ['xcron-planned-at', '2026-01-02T03:04:05.006Z'],
    ['xcron-attempt', '1'],
    ['xcron-term', '7'],
  ]);
});

test('the report token is sent with the callback, and redacted from the response excerpt', async (t) => {
  const target = await startHttpTarget(t, (request, response) => {
    response.statusCode = 500;
    response.end(JSON.stringify(request.headers));
  });
  const report = { url: 'http://node/v1/executions/1-2/report', token: '1.1.abcdefghijkl' };
  const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url, { report }));
  const { 'xcron-report-url': url, 'xcron-report-token': token } = target.received[0]?.headers ?? {};
  assert.deepEqual({ url, token }, report);
  assert.ok(outcome.kind === 'response' && outcome.excerpt !== null);
  assert.ok(outcome.excerpt.includes('xcron-report-token') && !outcome.excerpt.includes(report.token));
});
