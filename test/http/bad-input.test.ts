import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import type { ErrorCode } from '../../src/http/answers/error-catalogue.ts';
import { CALLBACK_BODY_BYTES_MAX, JSON_NESTING_MAX, REQUEST_BODY_BYTES_MAX } from '../../src/http/limits.ts';
import { parseJsonBody } from '../../src/http/requests/json-body.ts';
import { toWirePayload } from '../../src/tasks/callback-text.ts';
import { assertProblem, fieldsOf, serving } from './serving.ts';

/** The answer to malformed input says what is wrong, where, and what is allowed. Nothing is created by halves. */

const URL = 'https://example.com/hook';
const TASK = { schedule: '*/5 * * * *', callback: { url: URL } };
type Case = readonly [name: string, body: string | Buffer | object, code: ErrorCode, path?: string, message?: RegExp];
const withCallback = (callback: object): object => ({ ...TASK, callback: { url: URL, ...callback } });
const nested = (depth: number): string =>
  `{"schedule":"@daily","callback":{"url":"${URL}","body":${'['.repeat(depth)}${']'.repeat(depth)}}}`;

const cases: readonly Case[] = [
  ['an empty body', '', 'body_missing'],
  ['blanks', '  \n', 'json_malformed'],
  ['truncated JSON', '{"schedule":"* * * * *","callb', 'json_malformed'],
  ['two values', '{}{}', 'json_malformed'],
  ['NaN', '{"schedule":NaN}', 'json_malformed'],
  ['a comment', '{/*x*/}', 'json_malformed'],
  ['single quotes', "{'schedule':1}", 'json_malformed'],
  ['a lone brace', '}', 'json_malformed'],
  ['100,000 open brackets', '['.repeat(100_000), 'json_too_deep'],
  ['a text that never ends, full of brackets', `"${'['.repeat(100_000)}`, 'json_malformed'],
  ['100,000 closed brackets', nested(100_000), 'json_too_deep'],
  ['one level too deep', nested(JSON_NESTING_MAX - 1), 'json_too_deep'],
  ['bytes that are not UTF-8', Buffer.from([0x7b, 0xff, 0x7d]), 'json_not_utf8'],
  ['an older code page', Buffer.from('{"name":"caf\xe9"}', 'latin1'), 'json_not_utf8'],
  ['an overlong encoding', Buffer.from([0x22, 0xc0, 0x80, 0x22]), 'json_not_utf8'],
  ['a surrogate in UTF-8', Buffer.from([0x22, 0xed, 0xa0, 0x80, 0x22]), 'json_not_utf8'],
  ['null', 'null', 'validation_failed', '', /must be an object/],
  ['a list', '[]', 'validation_failed', '', /must be an object/],
  ['a text', '"x"', 'validation_failed', '', /must be an object/],
  ['no schedule', { callback: { url: URL } }, 'validation_failed', '/schedule', /is required/],
  ['no callback', { schedule: '@daily' }, 'validation_failed', '/callback', /is required/],
  ['no URL', { ...TASK, callback: {} }, 'validation_failed', '/callback/url', /is required/],
  ['an unknown field', { ...TASK, 'a/b~c': 1 }, 'validation_failed', '/a~1b~0c', /is not a known field/],
  ['an unknown field within', withCallback({ uri: 1 }), 'validation_failed', '/callback/uri', /is not a known field/],
  ['__proto__', `{"__proto__":{"schedule":"@daily"}}`, 'validation_failed', '/__proto__', /is not a known field/],
  ['constructor', { ...TASK, constructor: { prototype: {} } }, 'validation_failed', '/constructor'],
  ['a schedule that is a number', { ...TASK, schedule: 1 }, 'validation_failed', '/schedule', /must be a string/],
  ['a huge number', `{"schedule":1e999}`, 'validation_failed', '/schedule', /must be a string/],
  ['tags that are a text', { ...TASK, tags: 'a' }, 'validation_failed', '/tags', /must be an array/],
  ['a tag twice', { ...TASK, tags: ['a', 'a'] }, 'validation_failed', '/tags', /same item twice/],
  ['21 tags', { ...TASK, tags: Array.from({ length: 21 }, String) }, 'validation_failed', '/tags', /at most 20 items/],
  ['a long tag', { ...TASK, tags: ['a', 'b'.repeat(65)] }, 'validation_failed', '/tags/1', /at most 64 characters/],
  ['a long name', { ...TASK, name: 'n'.repeat(201) }, 'validation_failed', '/name', /at most 200 characters/],
  ['an empty name', { ...TASK, name: '' }, 'validation_failed', '/name', /at least 1 characters/],
  ['a line break in a name', { ...TASK, name: 'a\nb' }, 'validation_failed', '/name', /without control characters/],
  [
    'half a surrogate pair',
    '{"name":"\\ud800","schedule":"@daily","callback":{"url":"https://a.b"}}',
    'validation_failed',
    '/name',
    /surrogate/,
  ],
  ['a method', withCallback({ method: 'TRACE' }), 'validation_failed', '/callback/method', /one of "POST", "PUT"/],
  ['attempts as text', { ...TASK, retry: { attempts: '3' } }, 'validation_failed', '/retry/attempts', /whole number/],
  ['no attempts', { ...TASK, retry: { attempts: 0 } }, 'validation_failed', '/retry/attempts', /at least 1/],
  ['negative attempts', { ...TASK, retry: { attempts: -1 } }, 'validation_failed', '/retry/attempts', /at least 1/],
  ['half an attempt', { ...TASK, retry: { attempts: 1.5 } }, 'validation_failed', '/retry/attempts', /whole number/],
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
    'backoff beyond its bound',
    { ...TASK, retry: { backoff: '21m' } },
    'validation_failed',
    '/retry/backoff_max',
    /21m/,
  ],
  ['a policy', { ...TASK, misfire: 'never' }, 'validation_failed', '/misfire', /must be one of "latest"/],
  ['a DST policy', { ...TASK, dst: 'twice' }, 'validation_failed', '/dst', /must be one of/],
  ['a zone', { ...TASK, timezone: 'Mars/Olympus' }, 'timezone_refused', '/timezone', /There is no time zone/],
  ['an empty schedule', { ...TASK, schedule: '' }, 'schedule_refused', '/schedule', /is empty/],
  ['four fields', { ...TASK, schedule: '* * * *' }, 'schedule_refused', '/schedule'],
  ['a bad field', { ...TASK, schedule: '* 25 * * *' }, 'schedule_refused', '/schedule', /"25" is not an hour/],
  ['a line that never fires', { ...TASK, schedule: '0 0 30 2 *' }, 'schedule_refused', '/schedule'],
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
    'a guarded address',
    withCallback({ url: 'http://169.254.169.254/' }),
    'callback_url_refused',
    '/callback/url',
    /metadata/,
  ],
  ['a password', withCallback({ url: 'http://u:hunter2@a.b/' }), 'callback_url_refused', '/callback/url', /password/],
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
    'a header of ours',
    withCallback({ headers: { 'Webhook-Id': 'x' } }),
    'callback_headers_refused',
    '/callback/headers/Webhook-Id',
  ],
  [
    'a header with a break',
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
    withCallback({ body: 'x'.repeat(CALLBACK_BODY_BYTES_MAX) }),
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
  test(`creating a task refuses ${name}: ${code}`, async () => {
    const { ask, node, log } = serving();
    const exact = typeof body === 'string' || Buffer.isBuffer(body);
    const told = await ask('POST', '/v1/tasks', exact ? { text: body } : { json: body });
    assertProblem(told, code, path, message);
    assert.equal(node.tasks.size, 0);
    assert.ok(!told.text.includes('hunter2'));
    assert.ok(told.text.length < 16_384);
    assert.deepEqual(log, []);
  });
}

test('the deepest JSON that is allowed is taken', async () => {
  const { ask } = serving();
  assert.equal((await ask('POST', '/v1/tasks', { text: nested(JSON_NESTING_MAX - 2) })).status, 201);
});

test('a text may be as long as what is sent for it, however the request writes its letters', async () => {
  const escaped = (text: string): string =>
    JSON.stringify(text).replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  const whole = [
    ['д'.repeat(CALLBACK_BODY_BYTES_MAX / 2 - 1), escaped],
    ['日本語'.repeat(12_000), (text: string) => escaped(text).replace(/[a-f]/g, (digit) => digit.toUpperCase())],
    ['😀/'.repeat(14_000), (text: string) => escaped(text).replaceAll('/', '\\/')],
  ] as const;
  for (const [text, write] of whole) {
    const { ask, node } = serving();
    const body = write(text);
    assert.ok(body.length > CALLBACK_BODY_BYTES_MAX);
    const request = (type = '') => `{"schedule":"@daily","callback":{"url":"${URL}",${type}"body":${body}}}`;
    const told = await ask('POST', '/v1/tasks', { text: request() });
    assert.equal(told.status, 201, told.text.slice(0, 300));
    const [task] = node.tasks.values();
    assert.ok(task);
    assert.equal(toWirePayload(task.definition.callback).body, text);
    assert.ok(Buffer.byteLength(task.definition.callback.body ?? '') <= CALLBACK_BODY_BYTES_MAX);
    // As JSON, it is sent with its escapes.
    const json = await ask('POST', '/v1/tasks', { text: request('"headers":{"content-type":"application/json"},') });
    assertProblem(json, 'callback_body_too_large', '/callback/body');
  }
  const long = escaped('д'.repeat(25_000) + 'x'.repeat(82_000));
  const told = await serving().ask('POST', '/v1/tasks', {
    text: `{"schedule":"@daily","callback":{"url":"${URL}","body":${long}}}`,
  });
  assertProblem(told, 'callback_body_too_large', '/callback/body', /has 132002 bytes/);
});

test('each wrong field is told at once, and not too many', async () => {
  const { ask } = serving();
  const told = await ask('POST', '/v1/tasks', { json: { schedule: 1, tags: 2, callback: { url: 3 } } });
  const { errors } = fieldsOf(told) as { errors: { path: string }[] };
  assert.deepEqual(errors.map(({ path }) => path).sort(), ['/callback/url', '/schedule', '/tags']);
  const many = Object.fromEntries(Array.from({ length: 60 }, (_, n) => [`f${n}`, 1]));
  const told60 = await ask('POST', '/v1/tasks', { json: many });
  assert.equal((fieldsOf(told60).errors as unknown[]).length, 21);
});

/**
 * No request may block the event loop for more than 50 ms (I10). The test measures processor time, which does not grow
 * on a busy machine, and the limit leaves room for a slow one.
 */
const HELD_MS_MAX = 300;
const filler = (length: number, item: string): string => Array.from({ length }, () => item).join(',');
const members = (length: number, value: string): string =>
  Array.from({ length }, (_, n) => `"f${n}":${value}`).join(',');
const broad: readonly (readonly [name: string, text: string, path: string])[] = [
  ['80,000 empty tags', `{"tags":[${filler(80_000, '""')}]}`, '/tags'],
  ['80,000 objects for tags', `{"tags":[${filler(80_000, '{}')}]}`, '/tags'],
  ['20,000 unknown fields', `{${members(20_000, '1')}}`, ''],
  ['20,000 headers', `{"callback":{"headers":{${members(20_000, '"1"')}}}}`, '/callback/headers'],
];
for (const [name, text, path] of broad) {
  test(`${name} are refused at once`, async () => {
    const { ask } = serving();
    await ask('POST', '/v1/tasks', { text: '{}' });
    const before = process.cpuUsage();
    assertProblem(await ask('POST', '/v1/tasks', { text }), 'validation_failed', path, /at most 64 members/);
    assert.ok(process.cpuUsage(before).user / 1_000 < HELD_MS_MAX);
  });
}

test('a broad callback body is the target’s business', async () => {
  const { ask } = serving();
  const text = `{"schedule":"@daily","callback":{"url":"${URL}","body":{${members(5_000, '{}')}}}}`;
  assert.equal((await ask('POST', '/v1/tasks', { text })).status, 201);
});

test('JSON as Windows saves it is taken, and a charset that changes nothing', async () => {
  const { ask } = serving();
  const text = JSON.stringify({ ...TASK, name: 'Bürgeramt' });
  const swapped = Buffer.from(`\ufeff${text}`, 'utf16le').swap16();
  const files = [`\ufeff${text}`, Buffer.from(`\ufeff${text}`, 'utf16le'), Buffer.from(text, 'utf16le'), swapped];
  for (const file of files) {
    const told = await ask('POST', '/v1/tasks', { text: file });
    assert.deepEqual([told.status, fieldsOf(told).name], [201, 'Bürgeramt'], told.text);
  }
  const headers = { 'content-type': 'application/json; charset=ISO-8859-1' };
  assert.equal((await ask('POST', '/v1/tasks', { json: TASK, headers })).status, 201);
});

test('a name in another spelling is told with the right one', async () => {
  const { ask } = serving();
  const told = await ask('POST', '/v1/tasks', { json: { Schedule: '@daily', callback: { url: URL, 'Body-': 1 } } });
  assertProblem(told, 'validation_failed', '/Schedule', /^is not a known field; write schedule$/);
  assertProblem(told, 'validation_failed', '/callback/Body-', /^is not a known field; write body$/);
});

test('only JSON is taken, as it is', async () => {
  const { ask, node } = serving();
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
    assertProblem(await ask('POST', '/v1/tasks', { text, headers: { 'content-type': type } }), code);
  }
  const gzip = { 'content-type': 'application/json', 'content-encoding': 'gzip' };
  assertProblem(await ask('POST', '/v1/tasks', { text, headers: gzip }), 'content_encoding_refused');
  assert.equal(node.tasks.size, 0);
  const good = { 'content-type': 'Application/JSON; charset="UTF-8"' };
  assert.equal((await ask('POST', '/v1/tasks', { text, headers: good })).status, 201);
});

test('a wrong path or method is told as that, whatever is sent along', async () => {
  const { ask, log } = serving();
  for (const text of ['not JSON', '{}', '']) {
    assertProblem(await ask('POST', '/v1/task', { text }), 'route_not_found');
    assertProblem(await ask('PUT', '/v1/tasks', { text }), 'method_not_allowed');
  }
  assertProblem(await ask('QUERY', '/v1/tasks'), 'method_not_allowed');
  assertProblem(
    await ask('POST', '/v1/task', { text: 'x', headers: { 'content-type': 'text/plain' } }),
    'route_not_found',
  );
  assert.deepEqual(log, []);
});

test('what a path does not support is told, also where a task could have that name', async () => {
  const { ask } = serving();
  for (const method of ['GET', 'HEAD', 'PUT', 'PATCH', 'DELETE'] as const) {
    const told = await ask(method, '/v1/tasks/bulk', { text: 'x' });
    assert.deepEqual([told.status, told.headers.allow], [405, 'POST'], method);
  }
  const allowed = async (url: string) => {
    const { status, headers } = await ask('OPTIONS', url);
    assert.equal(status, 204, url);
    return String(headers.allow).split(', ').toSorted();
  };
  assert.deepEqual(await allowed('/v1/tasks/bulk'), ['POST']);
  assert.deepEqual(await allowed('/v1/tasks/1'), ['DELETE', 'GET', 'HEAD', 'PATCH', 'PUT']);
});

test('no cache may keep what was read', async () => {
  const { ask } = serving();
  for (const path of ['/v1/tasks', '/v1/tasks/1', '/none', '/readyz'])
    for (const method of ['GET', 'HEAD'] as const)
      assert.equal((await ask(method, path)).headers['cache-control'], 'no-store', path);
});

test('an update is held to the same', async () => {
  const { ask } = serving();
  const { id } = fieldsOf(await ask('POST', '/v1/tasks', { json: TASK }));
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
  const before = await ask('GET', `/v1/tasks/${id}`);
  for (const [json, code, path] of refused) {
    assertProblem(await ask('PATCH', `/v1/tasks/${id}`, { json }), code, path);
  }
  assertProblem(await ask('PATCH', `/v1/tasks/${id}`), 'body_missing');
  assert.equal((await ask('GET', `/v1/tasks/${id}`)).text, before.text);
});

test('paths and methods that are none are told apart', async () => {
  const { ask } = serving();
  assertProblem(await ask('GET', '/v1/nothing'), 'route_not_found');
  assertProblem(await ask('POST', '/nothing', { json: {} }), 'route_not_found');
  assertProblem(await ask('GET', '/v1/tasks/'), 'task_not_found');
  const told = await ask('POST', '/v1/tasks/1', { json: {} });
  assertProblem(told, 'method_not_allowed');
  assert.deepEqual(String(told.headers.allow).split(', ').sort(), ['DELETE', 'GET', 'HEAD', 'PATCH', 'PUT']);
  const options = await ask('OPTIONS', '/v1/tasks', { headers: { origin: 'http://evil.example' } });
  assert.equal(options.status, 204);
  assert.equal(options.headers.allow, 'POST, GET, HEAD');
  assert.ok(Object.keys(options.headers).every((name) => !name.startsWith('access-control')));
  assertProblem(await ask('GET', '/v1/tasks/%zz'), 'http_malformed');
  assert.equal((await ask('HEAD', '/v1/cluster')).status, 200);
});

test('the detail names what was sent, and what to send instead', async () => {
  const { ask } = serving();
  const text = JSON.stringify(TASK);
  const told = async (...about: Parameters<typeof ask>) => String(fieldsOf(await ask(...about)).detail);
  const form = { 'content-type': 'application/x-www-form-urlencoded' };
  assert.match(
    await told('POST', '/v1/tasks', { text, headers: form }),
    /"application\/x-www-form.*"content-type: appl/,
  );
  assert.match(await told('POST', '/v1/tasks', { text: '[]' }), /^the body must be an object$/);
  assert.match(
    await told('POST', '/v1/tasks', { json: { ...TASK, name: 5 } }),
    /\/name must be a string or null: a name/,
  );
  assert.match(await told('GET', '/v1/cluster/'), /only without the slash at its end/);
  assert.match(await told('GET', '/v1/task'), /openapi\.json/);
  const packed = parseJsonBody(gzipSync(text));
  assert.match(packed.ok ? '' : packed.error.detail, /packed with gzip/);
});
