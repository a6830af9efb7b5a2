import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblem, createTestServer, jsonBodyOf } from '../../test-server.ts';

const url = 'https://a.example/';
const DATE = `\${run.date-1d}`;
const SECRET = `\${secret:crm}`;
const DAILY = { schedule: '@daily', callback: { url } };
const PATH = '/v1/tasks/key:k';

/** Building a server costs far more than a write. So the cases share one, and each write has a key of its own. */
const server = createTestServer();
let writes = 0;

/** Returns the response of each route that can give a task these fields. */
async function writeEverywhere(fields: object): Promise<readonly string[]> {
  const task = { ...DAILY, ...fields };
  const texts: string[] = [];
  for (const [exists, write] of [
    [false, () => ['POST', '/v1/tasks', task]],
    [false, () => ['POST', '/xcron/createTask', { ...task, schedule: undefined, type: 1, format: task.schedule }]],
    [false, () => ['POST', '/v1/tasks/bulk', { tasks: [task] }]],
    [true, (key) => ['POST', '/v1/tasks/bulk', { tasks: [{ ...task, key }] }]],
    [true, (key) => ['POST', '/v1/tasks/bulk', { tasks: [{ ...task, key }], dry_run: true }]],
    [false, (key) => ['PUT', `/v1/tasks/key:${key}`, task]],
    [true, (key) => ['PUT', `/v1/tasks/key:${key}`, task]],
    [true, (key) => ['PATCH', `/v1/tasks/key:${key}`, task]],
  ] as const) {
    const key = `k${++writes}`;
    if (exists) await server.inject('PUT', `/v1/tasks/key:${key}`, { json: DAILY });
    const [method, path, json] = write(key);
    texts.push((await server.inject(method, path, { json })).text);
  }
  return texts;
}

async function assertAccepted(fields: object): Promise<void> {
  for (const text of await writeEverywhere(fields)) assert.doesNotMatch(text, /literally|refused|validation_failed/);
}

const LITERAL = [
  [{ callback: { url: `${url}?day=${DATE}` } }, /--variables url/],
  [{ callback: { url: `${url}?day=${encodeURIComponent(DATE)}` } }, /--variables url/],
  [{ callback: { url: `${url}\${run.dat}` } }, /--variables url/],
  [{ callback: { url, headers: { a: DATE } } }, /--variables all/],
  [{ callback: { url, body: { at: `\${run.unix:number}` } } }, /--variables all/],
  [{ callback: { url, body: { key: SECRET } } }, /move it to a header/],
  [{ callback: { url, body: `key=${encodeURIComponent(SECRET)}` } }, /move it to a header/],
  [{ name: 'mail:other', callback: { url, body: { job: 'send', data: SECRET } } }, /move it to a header/],
  [{ schedule: '2030-01-01T00:00:00Z', callback: { url: url + DATE } }, /--variables url/],
  [{ on_failure: { url: url + DATE } }, /only to the callback/],
  [{ on_success: { url: url + DATE } }, /only to the callback/],
] as const;

test('every write that adds a placeholder is refused, unless it names "variables"', async () => {
  for (const [fields, remedy] of LITERAL) {
    for (const text of await writeEverywhere(fields)) {
      assert.match(text, /would be sent literally.*to \\"off\\"/);
      assert.match(text, remedy);
    }
    await assertAccepted({ ...fields, variables: 'off' });
  }
});

test('a variable in a host, or without "run." in a URL, is refused even with "variables"', async () => {
  const hosts = [`\${HOST}`, '$HOST:8443', 'api.$(STAGE).example', '{{host}}'];
  for (const fields of [
    ...hosts.map((host) => ({ callback: { url: `https://${host}/sync` }, variables: 'off' })),
    { on_failure: { url: 'https://$HOST/' } },
    { callback: { url: `${url}\${date}` }, variables: 'url' },
  ])
    for (const text of await writeEverywhere(fields)) assert.match(text, /would be sent literally: write/);
});

test('every write refuses a mistaken offset', async () => {
  for (const text of await writeEverywhere({ callback: { url: `${url}\${run.month-1m}` }, variables: 'url' }))
    assert.match(text, /write mo for months/);
});

test('the text of users and of shells is accepted', async () => {
  for (const fields of [
    { callback: { url, body: `echo \${secret:-x} \${secret:0:4} \${run:-1} \${date} \${HOME}` } },
    { callback: { url: `${url}$batch?$top=1&at=\${date}` } },
    { schedule: '2030-01-01T00:00:00Z', callback: { url, body: DATE + SECRET } },
    { callback: { url: 'xcron://mail/send', body: DATE + SECRET } },
  ])
    await assertAccepted(fields);
  const job = { ...DAILY, name: 'mail:send', callback: { url, body: { job: 'send', data: DATE + SECRET } } };
  assert.equal((await server.inject('POST', '/v1/tasks', { json: job })).status, 201);
});

test('a stored placeholder can be written again, and its task edited, cancelled and restored', async () => {
  const large = { callback: { url, body: SECRET + 'x'.repeat(5_000) } };
  for (const fields of [large, ...LITERAL.map(([one]) => one).filter((one) => !('schedule' in one))]) {
    const { inject } = createTestServer();
    const task = { ...DAILY, ...fields };
    const { id } = jsonBodyOf(await inject('PUT', PATH, { json: { ...task, variables: 'off' } }));
    for (const [method, path, json] of [
      ['PUT', PATH, task],
      ['POST', '/v1/tasks/bulk', { tasks: [{ ...task, key: 'k', schedule: '@hourly' }] }],
      ['PATCH', PATH, { callback: { url: task.callback.url.replace('a.example', 'b.example') } }],
      ['DELETE', PATH, {}],
      ['POST', `/v1/tasks/${id}/restore`, {}],
    ] as const) {
      const { status, text } = await inject(method, path, { json });
      assert.ok(status < 300 && !text.includes('literally'), text);
    }
    const added = { callback: { url: `${url}\${run.hour}` } };
    assertProblem(await inject('PATCH', PATH, { json: added }), 'validation_failed', '/variables');
  }
});

test('a PUT that drops "variables" is refused, and so is a variable outside their scope', async () => {
  const { inject } = createTestServer();
  const task = { ...DAILY, callback: { url: url + DATE } };
  await inject('PUT', PATH, { json: { ...task, variables: 'url' } });
  assertProblem(await inject('PUT', PATH, { json: task }), 'validation_failed', '/variables');
  const callback = { body: DATE };
  assert.match((await inject('PATCH', PATH, { json: { callback } })).text, /--variables all.*to \\"url\\"/);
  assert.equal((await inject('PATCH', PATH, { json: { callback, variables: 'url' } })).status, 200);
});
