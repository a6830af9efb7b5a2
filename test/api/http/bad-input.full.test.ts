import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { CALLBACK_BODY_BYTES_MAX, JSON_NESTING_MAX, REQUEST_BODY_BYTES_MAX } from '../../../src/api/http/limits.ts';
import { parseJsonBody } from '../../../src/api/http/requests/json-body.ts';
import type { ErrorCode } from '../../../src/api/http/responses/error-catalogue.ts';
import { toWirePayload } from '../../../src/tasks/callbacks/callback-text.ts';
import { members, OVERSIZED_BODIES } from './oversized-bodies.ts';
import { assertProblem, createTestServer, jsonBodyOf } from './test-server.ts';

/** The response to malformed input states what is wrong, where, and what is allowed. No task is partially created. */

const URL = 'https://example.com/hook';
const TASK = { schedule: '*/5 * * * *', callback: { url: URL } };
type Case = readonly [name: string, body: string | Buffer | object, code: ErrorCode, path?: string, message?: RegExp];
const withCallback = (callback: object): object => ({ ...TASK, callback: { url: URL, ...callback } });
const nested = (depth: number): string =>
  `{"schedule":"@daily","callback":{"url":"${URL}","body":${'['.repeat(depth)}${']'.repeat(depth)}}}`;

const cases: readonly Case[] = [
  ['an empty body', '', 'body_missing'],
  ['whitespace only', '  \n', 'json_malformed'],
  ['truncated JSON', '{"schedule":"* * * * *","callb', 'json_malformed'],
  ['two values', '{}{}', 'json_malformed'],
  ['NaN', '{"schedule":NaN}', 'json_malformed'],
  ['a comment', '{/*x*/}', 'json_malformed'],
  ['single quotes', "{'schedule':1}", 'json_malformed'],
  ['a lone brace', '}', 'json_malformed'],
  ['100,000 open brackets', '['.repeat(100_000), 'json_too_deep'],
  ['an unterminated string full of brackets', `"${'['.repeat(100_000)}`, 'json_malformed'],
  ['100,000 closed brackets', nested(100_000), 'json_too_deep'],
  ['JSON nested one level too deep', nested(JSON_NESTING_MAX - 1), 'json_too_deep'],
  ['bytes that are not UTF-8', Buffer.from([0x7b, 0xff, 0x7d]), 'json_not_utf8'],
  ['UTF-16 without a byte-order mark', Buffer.from('{}', 'utf16le'), 'json_not_utf8'],
  ['an older code page', Buffer.from('{"name":"caf\xe9"}', 'latin1'), 'json_not_utf8'],
  ['an overlong encoding', Buffer.from([0x22, 0xc0, 0x80, 0x22]), 'json_not_utf8'],
  ['a surrogate in UTF-8', Buffer.from([0x22, 0xed, 0xa0, 0x80, 0x22]), 'json_not_utf8'],
  ['null', 'null', 'validation_failed', '', /must be an object/],
  ['an array body', '[]', 'validation_failed', '', /must be an object/],
  ['a string body', '"x"', 'validation_failed', '', /must be an object/],
  ['no schedule', { callback: { url: URL } }, 'validation_failed', '/schedule', /is required/],
  ['no callback', { schedule: '@daily' }, 'validation_failed', '/callback', /is required/],
  ['no URL', { ...TASK, callback: {} }, 'validation_failed', '/callback/url', /is required/],
  ['an unknown field', { ...TASK, 'a/b~c': 1 }, 'validation_failed', '/a~1b~0c', /is not a known field/],
  ['an unknown nested field', withCallback({ uri: 1 }), 'validation_failed', '/callback/uri', /is not a known field/],
  ['__proto__', `{"__proto__":{"schedule":"@daily"}}`, 'validation_failed', '/__proto__', /is not a known field/],
  ['constructor', { ...TASK, constructor: { prototype: {} } }, 'validation_failed', '/constructor'],
  ['a schedule that is a number', { ...TASK, schedule: 1 }, 'validation_failed', '/schedule', /must be a string/],
  ['a huge number', `{"schedule":1e999}`, 'validation_failed', '/schedule', /must be a string/],
  ['tags given as a string', { ...TASK, tags: 'a' }, 'validation_failed', '/tags', /must be an array/],
  ['a duplicate tag', { ...TASK, tags: ['a', 'a'] }, 'validation_failed', '/tags', /same item twice/],
  ['21 tags', { ...TASK, tags: Array.from({ length: 21 }, String) }, 'validation_failed', '/tags', /at most 20 items/],
  ['a long tag', { ...TASK, tags: ['a', 'b'.repeat(65)] }, 'validation_failed', '/tags/1', /at most 64 characters/],
  ['a long name', { ...TASK, name: 'n'.repeat(201) }, 'validation_failed', '/name', /at most 200 characters/],
  ['an empty name', { ...TASK, name: '' }, 'validation_failed', '/name', /at least 1 characters/],
  ['a line break in a name', { ...TASK, name: 'a\nb' }, 'validation_failed', '/name', /without control characters/],
  [
    'a lone surrogate',
    '{"name":"\\ud800","schedule":"@daily","callback":{"url":"https://a.b"}}',
    'validation_failed',
    '/name',
    /surrogate/,
  ],
  [
    'an unsupported method',
    withCallback({ method: 'TRACE' }),
    'validation_failed',
    '/callback/method',
    /one of "POST", "PUT"/,
  ],
  ['attempts as text', { ...TASK, retry: { attempts: '3' } }, 'validation_failed', '/retry/attempts', /whole number/],
  ['zero attempts', { ...TASK, retry: { attempts: 0 } }, 'validation_failed', '/retry/attempts', /at least 1/],
  ['negative attempts', { ...TASK, retry: { attempts: -1 } }, 'validation_failed', '/retry/attempts', /at least 1/],
  [
    'fractional attempts',
    { ...TASK, retry: { attempts: 1.5 } },
    'validation_failed',
    '/retry/attempts',
    /whole number/,
  ],
  [
    '1e999 attempts',
    '{"schedule":"@daily","callback":{"url":"https://a.b"},"retry":{"attempts":1e999}}',
    'validation_failed',
    '/retry/attempts',
  ],
  ['101 attempts', { ...TASK, retry: { attempts: 101 } }, 'validation_failed', '/retry/attempts', /at most 100/],
  [
    'a duration as a number',
    { ...TASK, retry: { backoff: 5 } },
    'validation_failed',
    '/retry/backoff',
    /must be a string: a duration such as/,
  ],
  [
    'a duration without unit',
    { ...TASK, retry: { backoff: '5' } },
    'validation_failed',
    '/retry/backoff',
    /250ms, 30s/,
  ],
  ['a negative duration', { ...TASK, retry: { backoff: '-5s' } }, 'validation_failed', '/retry/backoff', /a duration/],
  [
    'a long backoff',
    { ...TASK, retry: { backoff_max: '25h' } },
    'validation_failed',
    '/retry/backoff_max',
    /at most 24h/,
  ],
  [
    'backoff above backoff_max',
    { ...TASK, retry: { backoff: '21m' } },
    'validation_failed',
    '/retry/backoff_max',
    /21m/,
  ],
  [
    'an unknown misfire policy',
    { ...TASK, misfire: 'never' },
    'validation_failed',
    '/misfire',
    /must be one of "latest"/,
  ],
  ['an unknown DST policy', { ...TASK, dst: 'twice' }, 'validation_failed', '/dst', /must be one of/],
  ['an unknown time zone', { ...TASK, timezone: 'Mars/Olympus' }, 'timezone_refused', '/timezone', /Unknown time zone/],
  ['an empty schedule', { ...TASK, schedule: '' }, 'schedule_refused', '/schedule', /is empty/],
  ['a cron expression with four fields', { ...TASK, schedule: '* * * *' }, 'schedule_refused', '/schedule'],
  [
    'an invalid cron field',
    { ...TASK, schedule: '* 25 * * *' },
    'schedule_refused',
    '/schedule',
    /"25" is not an hour/,
  ],
  ['a cron expression that never fires', { ...TASK, schedule: '0 0 30 2 *' }, 'schedule_refused', '/schedule'],
  ['a long schedule', { ...TASK, schedule: '*'.repeat(100_000) }, 'schedule_refused', '/schedule', /512 characters/],
  ['a past instant', { ...TASK, schedule: '2020-01-01T00:00:00Z' }, 'instant_past', '/schedule', /is in the past/],
  [
    'a URL without scheme',
    withCallback({ url: 'example.com' }),
    'callback_url_refused',
    '/callback/url',
    /absolute URL/,
  ],
  ['a file URL', withCallback({ url: 'file:///etc/passwd' }), 'callback_url_refused', '/callback/url', /http/],
  [
    'an address blocked by the SSRF guard',
    withCallback({ url: 'http://169.254.169.254/' }),
    'callback_url_refused',
    '/callback/url',
    /metadata/,
  ],
  [
    'a URL with a password',
    withCallback({ url: 'http://u:hunter2@a.b/' }),
    'callback_url_refused',
    '/callback/url',
    /password/,
  ],
  [
    'a long URL',
    withCallback({ url: `https://a.b/${'x'.repeat(3_000)}` }),
    'callback_url_refused',
    '/callback/url',
    /2048/,
  ],
  [
    'a header that is a number',
    withCallback({ headers: { a: 1 } }),
    'validation_failed',
    '/callback/headers/a',
    /string/,
  ],
  [
    'a reserved header',
    withCallback({ headers: { 'Webhook-Id': 'x' } }),
    'callback_headers_refused',
    '/callback/headers/Webhook-Id',
  ],
  [
    'a header value with a line break',
    withCallback({ headers: { a: 'x\r\nb: y' } }),
    'callback_headers_refused',
    '/callback/headers/a',
    /ASCII/,
  ],
  [
    'a header name with a line break',
    withCallback({ headers: { 'a\n': 5 } }),
    'validation_failed',
    '/callback/headers/a\n',
  ],
  [
    'a header called __proto__',
    `{"schedule":"@daily","callback":{"url":"${URL}","headers":{"__proto__":"x"}}}`,
    'callback_headers_refused',
    '/callback/headers/__proto__',
  ],
  [
    'a large callback body',
    withCallback({ body: 'x'.repeat(CALLBACK_BODY_BYTES_MAX + 1) }),
    'callback_body_too_large',
    '/callback/body',
  ],
  [
    'a large callback body in few characters',
    withCallback({ body: '€'.repeat(Math.ceil(CALLBACK_BODY_BYTES_MAX / 3)) }),
    'callback_body_too_large',
    '/callback/body',
  ],
  ['a large body', ' '.repeat(REQUEST_BODY_BYTES_MAX + 1), 'body_too_large'],
];

for (const [name, body, code, path, message] of cases) {
  test(`POST /v1/tasks rejects ${name} with ${code}`, async () => {
    const { inject, node, log } = createTestServer();
    const exact = typeof body === 'string' || Buffer.isBuffer(body);
    const response = await inject('POST', '/v1/tasks', exact ? { text: body } : { json: body });
    assertProblem(response, code, path, message);
    assert.equal(node.tasks.size, 0);
    assert.ok(!response.text.includes('hunter2'));
    assert.ok(response.text.length < 16_384);
    assert.deepEqual(log, []);
  });
}

test('POST /v1/tasks accepts JSON at the maximum nesting depth', async () => {
  const { inject } = createTestServer();
  assert.equal((await inject('POST', '/v1/tasks', { text: nested(JSON_NESTING_MAX - 2) })).status, 201);
});

test('the size limit of a text body does not count unnecessary escapes in the request', async () => {
  const escaped = (text: string): string =>
    JSON.stringify(text).replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  const samples = [
    ['д'.repeat(140_000), escaped],
    ['日本語'.repeat(48_000), (text: string) => escaped(text).replace(/[a-f]/g, (digit) => digit.toUpperCase())],
    ['😀/'.repeat(60_000), (text: string) => escaped(text).replaceAll('/', '\\/')],
  ] as const;
  for (const [text, write] of samples) {
    const { inject, node } = createTestServer();
    const body = write(text);
    assert.ok(body.length > CALLBACK_BODY_BYTES_MAX);
    const request = (type = '') => `{"schedule":"@daily","callback":{"url":"${URL}",${type}"body":${body}}}`;
    const response = await inject('POST', '/v1/tasks', { text: request() });
    assert.equal(response.status, 201, response.text.slice(0, 300));
    const [task] = node.tasks.values();
    assert.ok(task);
    assert.equal(toWirePayload(task.definition.callback).body, text);
    assert.ok(Buffer.byteLength(task.definition.callback.body ?? '') <= CALLBACK_BODY_BYTES_MAX);
    // With a JSON content type, the body is sent with its escapes.
    const json = await inject('POST', '/v1/tasks', { text: request('"headers":{"content-type":"application/json"},') });
    assertProblem(json, 'callback_body_too_large', '/callback/body');
  }
  const long = escaped('д'.repeat(25_000) + 'x'.repeat(740_000));
  const response = await createTestServer().inject('POST', '/v1/tasks', {
    text: `{"schedule":"@daily","callback":{"url":"${URL}","body":${long}}}`,
  });
  assertProblem(response, 'callback_body_too_large', '/callback/body', /has 790002 bytes/);
});

test('validation reports all invalid fields in one response, up to a limit', async () => {
  const { inject } = createTestServer();
  const response = await inject('POST', '/v1/tasks', { json: { schedule: 1, tags: 2, callback: { url: 3 } } });
  const { errors } = jsonBodyOf(response) as { errors: { path: string }[] };
  assert.deepEqual(errors.map(({ path }) => path).sort(), ['/callback/url', '/schedule', '/tags']);
  const many = Object.fromEntries(Array.from({ length: 60 }, (_, n) => [`f${n}`, 1]));
  const manyErrors = await inject('POST', '/v1/tasks', { json: many });
  assert.equal((jsonBodyOf(manyErrors).errors as unknown[]).length, 21);
});

// Validating each member would block the event loop (I10).
for (const [name, text, path] of OVERSIZED_BODIES) {
  test(`a body with ${name} is rejected before its members are validated`, async () => {
    const response = await createTestServer().inject('POST', '/v1/tasks', { text });
    assertProblem(response, 'validation_failed', path, path === '/tags' ? /at most 20 items/ : /too many members/);
    assert.equal((jsonBodyOf(response).errors as unknown[]).length, 1);
  });
}

test('the limit on the number of JSON members does not apply to the callback body', async () => {
  const { inject } = createTestServer();
  const text = `{"schedule":"@daily","callback":{"url":"${URL}","body":{${members(5_000, '{}')}}}}`;
  assert.equal((await inject('POST', '/v1/tasks', { text })).status, 201);
});

test('the JSON parser accepts a byte-order mark, UTF-16, and any charset for an ASCII body', async () => {
  const { inject } = createTestServer();
  const text = JSON.stringify({ ...TASK, name: 'Bürgeramt' });
  const swapped = Buffer.from(`\ufeff${text}`, 'utf16le').swap16();
  const files = [`\ufeff${text}`, Buffer.from(`\ufeff${text}`, 'utf16le'), swapped];
  for (const file of files) {
    const response = await inject('POST', '/v1/tasks', { text: file });
    assert.deepEqual([response.status, jsonBodyOf(response).name], [201, 'Bürgeramt'], response.text);
  }
  const headers = { 'content-type': 'application/json; charset=ISO-8859-1' };
  assert.equal((await inject('POST', '/v1/tasks', { json: TASK, headers })).status, 201);
});

test('the error for a misspelled field suggests the correct name', async () => {
  const { inject } = createTestServer();
  const response = await inject('POST', '/v1/tasks', {
    json: { Schedule: '@daily', callback: { url: URL, 'Body-': 1 } },
  });
  assertProblem(response, 'validation_failed', '/Schedule', /^is not a known field; write schedule$/);
  assertProblem(response, 'validation_failed', '/callback/Body-', /^is not a known field; write body$/);
});

test('POST /v1/tasks accepts only uncompressed JSON in UTF-8', async () => {
  const { inject, node } = createTestServer();
  const text = JSON.stringify({ ...TASK, name: 'Bürgeramt' });
  const types: readonly (readonly [string, ErrorCode])[] = [
    ['text/plain', 'content_type_refused'],
    ['application/x-www-form-urlencoded', 'content_type_refused'],
    ['multipart/form-data; boundary=x', 'content_type_refused'],
    ['application/jsonp', 'content_type_refused'],
    ['application/json; charset=latin1', 'content_type_refused'],
    ['application/merge-patch+json', 'content_type_refused'],
    ['nonsense', 'content_type_refused'],
  ];
  for (const [type, code] of types) {
    assertProblem(await inject('POST', '/v1/tasks', { text, headers: { 'content-type': type } }), code);
  }
  const gzip = { 'content-type': 'application/json', 'content-encoding': 'gzip' };
  assertProblem(await inject('POST', '/v1/tasks', { text, headers: gzip }), 'content_encoding_refused');
  assert.equal(node.tasks.size, 0);
  const good = { 'content-type': 'Application/JSON; charset="UTF-8"' };
  assert.equal((await inject('POST', '/v1/tasks', { text, headers: good })).status, 201);
});

test('an unknown path or method gets 404 or 405 regardless of the body', async () => {
  const { inject, log } = createTestServer();
  for (const text of ['not JSON', '{}', '']) {
    assertProblem(await inject('POST', '/v1/task', { text }), 'route_not_found');
    assertProblem(await inject('PUT', '/v1/tasks', { text }), 'method_not_allowed');
  }
  assertProblem(await inject('QUERY', '/v1/tasks'), 'method_not_allowed');
  assertProblem(
    await inject('POST', '/v1/task', { text: 'x', headers: { 'content-type': 'text/plain' } }),
    'route_not_found',
  );
  assert.deepEqual(log, []);
});

test('an unsupported method on /v1/tasks/bulk gets 405 instead of matching a task named bulk', async () => {
  const { inject } = createTestServer();
  for (const method of ['GET', 'HEAD', 'PUT', 'PATCH', 'DELETE'] as const) {
    const response = await inject(method, '/v1/tasks/bulk', { text: 'x' });
    assert.deepEqual([response.status, response.headers.allow], [405, 'POST'], method);
  }
  const allowed = async (url: string) => {
    const { status, headers } = await inject('OPTIONS', url);
    assert.equal(status, 204, url);
    return String(headers.allow).split(', ').toSorted();
  };
  assert.deepEqual(await allowed('/v1/tasks/bulk'), ['POST']);
  assert.deepEqual(await allowed('/v1/tasks/1'), ['DELETE', 'GET', 'HEAD', 'PATCH', 'PUT']);
});

test('responses to GET and HEAD have cache-control: no-store', async () => {
  const { inject } = createTestServer();
  for (const path of ['/v1/tasks', '/v1/tasks/1', '/none', '/readyz'])
    for (const method of ['GET', 'HEAD'] as const)
      assert.equal((await inject(method, path)).headers['cache-control'], 'no-store', path);
});

test('PATCH rejects invalid fields and leaves the task unchanged', async () => {
  const { inject } = createTestServer();
  const { id } = jsonBodyOf(await inject('POST', '/v1/tasks', { json: TASK }));
  const refused: readonly (readonly [object, ErrorCode, string])[] = [
    [{ schedule: null }, 'validation_failed', '/schedule'],
    [{ id: '1' }, 'validation_failed', '/id'],
    [{ callback: null }, 'validation_failed', '/callback'],
    [{ callback: { url: 'http://169.254.169.254/' } }, 'callback_url_refused', '/callback/url'],
    [{ callback: { headers: { host: 'x' } } }, 'callback_headers_refused', '/callback/headers/host'],
    [{ schedule: '61 * * * *' }, 'schedule_refused', '/schedule'],
    [{ timezone: 'x' }, 'timezone_refused', '/timezone'],
    [{ retry: { backoff_max: '1ms' } }, 'validation_failed', '/retry/backoff_max'],
  ];
  const before = await inject('GET', `/v1/tasks/${id}`);
  for (const [json, code, path] of refused) {
    assertProblem(await inject('PATCH', `/v1/tasks/${id}`, { json }), code, path);
  }
  assertProblem(await inject('PATCH', `/v1/tasks/${id}`), 'body_missing');
  assert.equal((await inject('GET', `/v1/tasks/${id}`)).text, before.text);
});

test('the server distinguishes unknown paths, missing tasks and unsupported methods', async () => {
  const { inject } = createTestServer();
  assertProblem(await inject('GET', '/v1/nothing'), 'route_not_found');
  assertProblem(await inject('POST', '/nothing', { json: {} }), 'route_not_found');
  assertProblem(await inject('GET', '/v1/tasks/'), 'task_not_found');
  const response = await inject('POST', '/v1/tasks/1', { json: {} });
  assertProblem(response, 'method_not_allowed');
  assert.deepEqual(String(response.headers.allow).split(', ').sort(), ['DELETE', 'GET', 'HEAD', 'PATCH', 'PUT']);
  const options = await inject('OPTIONS', '/v1/tasks', { headers: { origin: 'http://evil.example' } });
  assert.equal(options.status, 204);
  assert.equal(options.headers.allow, 'POST, GET, HEAD');
  assert.ok(Object.keys(options.headers).every((name) => !name.startsWith('access-control')));
  assertProblem(await inject('GET', '/v1/tasks/%zz'), 'http_malformed');
  assert.equal((await inject('HEAD', '/v1/cluster')).status, 200);
});

test('error details name the invalid input and suggest a correction', async () => {
  const { inject } = createTestServer();
  const text = JSON.stringify(TASK);
  const detailOf = async (...args: Parameters<typeof inject>) => String(jsonBodyOf(await inject(...args)).detail);
  const form = { 'content-type': 'application/x-www-form-urlencoded' };
  assert.match(
    await detailOf('POST', '/v1/tasks', { text, headers: form }),
    /"application\/x-www-form.*"content-type: appl/,
  );
  assert.match(await detailOf('POST', '/v1/tasks', { text: '[]' }), /^the body must be an object$/);
  assert.match(
    await detailOf('POST', '/v1/tasks', { json: { ...TASK, name: 5 } }),
    /\/name must be a string or null: a name/,
  );
  assert.match(await detailOf('GET', '/v1/cluster/'), /only without the trailing slash/);
  assert.match(await detailOf('GET', '/v1/task'), /openapi\.json/);
  const gzipped = parseJsonBody(gzipSync(text));
  assert.match(gzipped.ok ? '' : gzipped.error.detail, /compressed with gzip/);
});
