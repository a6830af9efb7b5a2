import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import {
  createTemporaryDirectory,
  type FakeResponse,
  problemResponse,
  type RecordedRequest,
  runCliInProcess,
  runCliProcess,
  sampleTaskJson,
  startFakeNode,
} from '../cli-harness.ts';

const REAL_CRONTAB = fileURLToPath(new URL('../../fixtures/crontab-real.txt', import.meta.url));
const URL_FLAG = ['--url', 'http://127.0.0.1:9000/'];

/**
 * Starts a fake node that tracks task keys like a real one, and rejects the requests for which `refuse` returns a
 * response.
 */
function startKeyTrackingNode(
  t: TestContext,
  refuse: (schedule: string, request: RecordedRequest) => FakeResponse | null = () => null,
) {
  const created = new Map<string, string>();
  const node = startFakeNode(t, (request) => {
    if (request.method === 'GET') return lookupResponse(request, created);
    const { schedule, key } = JSON.parse(request.body);
    const refused = refuse(schedule, request);
    if (refused !== null) return refused;
    created.set(key, request.body);
    return { status: 201, body: sampleTaskJson() };
  });
  return node.then((fake) => ({ ...fake, created }));
}

function lookupResponse({ url }: RecordedRequest, created: ReadonlyMap<string, string>): FakeResponse {
  const key = /key:(.+)$/.exec(decodeURIComponent(url))?.[1];
  if (key === undefined) return { status: 200, body: '{"items":[],"next_cursor":null}' };
  const body = created.get(key);
  return body === undefined
    ? problemResponse(404, 'task_not_found', 'There is none.')
    : { status: 200, body: sampleTaskJson({ timezone: JSON.parse(body).timezone }) };
}

const rejectReboot = (schedule: string): FakeResponse | null => {
  const message = 'schedule: @reboot is not a time';
  return schedule === '@reboot'
    ? problemResponse(422, 'schedule_refused', message, [{ path: '/schedule', message }])
    : null;
};

function writeCrontab(t: TestContext, text: string): string {
  const path = join(createTemporaryDirectory(t), 'crontab');
  writeFileSync(path, text);
  return path;
}

describe('task import', () => {
  test('a real-world crontab imports every line except @reboot, and a second import creates no duplicates', async (t) => {
    const node = await startKeyTrackingNode(t, rejectReboot);
    const command = ['task', 'import', REAL_CRONTAB, ...URL_FLAG, '--timezone', 'Asia/Seoul', '--server', node.url];
    const first = await runCliInProcess(command);
    assert.equal(first.code, 1);
    assert.match(first.out, /^26 created · 1 rejected\n.*again does not create duplicate tasks/);
    assert.match(first.err, /^line 27: rejected: .*@reboot is not a time$/m);
    assert.equal(node.created.size, 26);
    for (const body of node.created.values()) {
      const { name, timezone, callback } = JSON.parse(body);
      assert.deepEqual([callback.body, timezone], [{ command: name }, 'Asia/Seoul']);
    }
    const second = await runCliInProcess(command);
    assert.match(second.out, /^0 created · 26 already created by an earlier import · 1 rejected/);
    assert.equal(node.created.size, 26);
    await runCliInProcess([...command, '--repeat']);
    assert.equal(node.created.size, 52);
  });

  test('task import works under a user id without an account', async (t) => {
    const node = await startKeyTrackingNode(t);
    const { mock } = t.mock.method(os, 'userInfo', () => assert.fail('uv_os_get_passwd returned ENOENT'));
    syncBuiltinESMExports();
    t.after(() => {
      mock.restore();
      syncBuiltinESMExports();
    });
    await runCliInProcess(['task', 'import', writeCrontab(t, '0 3 * * * /srv/a\n'), ...URL_FLAG, '--server', node.url]);
    assert.equal(node.created.size, 1);
  });

  test('task import creates nothing for a task file, or for a crontab with an ambiguous user column', async (t) => {
    const node = await startKeyTrackingNode(t);
    const runImport = (text: string, ...more: string[]) =>
      runCliInProcess(['task', 'import', writeCrontab(t, text), ...URL_FLAG, '--server', node.url, ...more]);
    for (const [text, expected] of [
      ['tasks:\n  - key: a\n    schedule: "@daily"\n', /: this is a task file, not a crontab: use "xcron apply"/],
      ['* * * * * deploy /srv/a\n', /line 1: is "deploy" the user/],
    ] as const) {
      const { code, err } = await runImport(text);
      assert.equal(code, 2);
      assert.match(err, expected);
    }
    assert.equal(node.created.size, 0);
    for (const option of ['--users', '--no-users']) await runImport('* * * * * deploy /srv/a\n', option);
    const commands = [...node.created.values()].map((body) => JSON.parse(body).callback.body.command);
    assert.deepEqual(commands, ['/srv/a', 'deploy /srv/a']);
  });

  test('task import warns about variable lines without failing, and lists rejected lines in order', async (t) => {
    const node = await startKeyTrackingNode(t, rejectReboot);
    const good = await runCliInProcess([
      'task',
      'import',
      writeCrontab(t, 'MAILTO=x\n* * * * * a\n'),
      ...URL_FLAG,
      '--timezone=UTC',
      '--server',
      node.url,
    ]);
    assert.deepEqual([good.code, good.err], [0, 'line 1: MAILTO is ignored: set on_failure to a mailto: URL']);
    const bad = await runCliInProcess([
      'task',
      'import',
      writeCrontab(t, '@reboot a\n* *\n@reboot b\n'),
      ...URL_FLAG,
      '--server',
      node.url,
    ]);
    assert.deepEqual(
      [bad.code, bad.err.split('\n').map((line) => line.slice(0, 17))],
      [1, ['line 1: rejected:', 'line 2: rejected:', 'line 3: rejected:']],
    );
  });

  test('task import defaults to the machine’s time zone, as cron does, and prints which zone it used', async (t) => {
    const node = await startKeyTrackingNode(t);
    const command = ['task', 'import', writeCrontab(t, '0 1 * * * a%b\nCRON_TZ=UTC\n0 1 * * * c'), ...URL_FLAG];
    const environment = { XCRON_SERVER: node.url, TZ: 'Asia/Tokyo' };
    const { code, out } = await runCliProcess(t, command, { environment });
    assert.equal(code, 0, out);
    assert.match(out, /^Lines without a CRON_TZ= above them fire in Asia\/Tokyo, the time zone of this machine/m);
    const bodies = [...node.created.values()]
      .map((body) => JSON.parse(body))
      .toSorted((a, b) => (a.name < b.name ? -1 : 1));
    assert.deepEqual(
      bodies.map(({ timezone, callback }) => [timezone, callback.body]),
      [
        ['Asia/Tokyo', { command: 'a', stdin: 'b\n' }],
        ['UTC', { command: 'c' }],
      ],
    );
  });

  test('task import retries with the same idempotency key after an overload or a lost response', async (t) => {
    const attempts = new Map<string, number>();
    const created = new Set<string>();
    const node = await startFakeNode(t, (request) => {
      if (request.method === 'GET') return lookupResponse(request, new Map());
      const { key } = JSON.parse(request.body);
      const attempt = (attempts.get(key) ?? 0) + 1;
      attempts.set(key, attempt);
      if (attempt === 1) return { ...problemResponse(503, 'overloaded', 'Busy.'), headers: { 'retry-after': '0' } };
      if (attempt === 2) return null;
      if (attempt === 3) return problemResponse(504, 'outcome_unknown', 'Not known.');
      // The earlier request succeeded, although its outcome was unknown.
      created.add(key);
      return problemResponse(409, 'key_taken', 'It is there.');
    });
    const lines = Array.from({ length: 5 }, (_, index) => `* * * * * job ${index}`).join('\n');
    const { code, out } = await runCliInProcess([
      'task',
      'import',
      writeCrontab(t, lines),
      ...URL_FLAG,
      '--server',
      node.url,
    ]);
    assert.equal(code, 0);
    assert.match(out, /^5 created · 0 rejected/);
    assert.equal(created.size, 5);
  });

  test('task import exits with 3 and counts the unsent lines if no node is available', async (t) => {
    const unavailable = await startFakeNode(t, () => ({ status: 502 }));
    const lines = Array.from({ length: 100 }, (_, index) => `* * * * * job ${index}`).join('\n');
    const { code, out, err } = await runCliInProcess([
      'task',
      'import',
      writeCrontab(t, lines),
      ...URL_FLAG,
      '--server',
      unavailable.url,
    ]);
    assert.equal(code, 3);
    assert.match(out, /^0 created · 0 rejected · 100 not attempted/);
    assert.match(err, /stopped: .* responded with 502/);
  });

  test('task import exits with 1 for an empty file, but with 0 for a crontab without jobs', async (t) => {
    const server = ['--server', (await startKeyTrackingNode(t)).url];
    const empty = await runCliInProcess(['task', 'import', writeCrontab(t, '\n'), ...URL_FLAG, '--dry-run', ...server]);
    assert.deepEqual(
      [empty.code, /^0 would be created/.test(empty.out), / is empty$/m.test(empty.err)],
      [1, true, true],
    );
    const none = writeCrontab(t, '# none\nMAILTO=ops\n');
    const comments = await runCliInProcess(['task', 'import', none, ...URL_FLAG, '--dry-run', ...server]);
    assert.equal(comments.code, 0, comments.err);
  });

  test('if --prune fails to cancel a task, the import reports it as still running, with the created count', async (t) => {
    const node = await startFakeNode(t, ({ method, url }) => {
      if (method === 'POST') return { status: 201, body: sampleTaskJson() };
      if (method === 'PATCH') return { status: 200, body: sampleTaskJson() };
      if (method === 'DELETE') return problemResponse(503, 'unavailable', 'There is no leader.');
      const items = url.includes('tag=') && url.includes('state=scheduled') ? sampleTaskJson({ name: 'old' }) : '';
      return url.includes('key')
        ? lookupResponse({ url } as RecordedRequest, new Map())
        : { status: 200, body: `{"items":[${items}]}` };
    });
    const command = ['task', 'import', writeCrontab(t, '0 1 * * * a'), ...URL_FLAG, '--prune', '--server', node.url];
    const { code, out, err } = await runCliInProcess(command);
    assert.deepEqual([code, out.split('\n')[0]], [3, '1 created · 0 rejected']);
    assert.match(err, /^no longer in the file: [\s\S]*^xcron: stopped: There is no leader/m);
  });

  test('task import reports an authentication failure once, not for each line', async (t) => {
    const node = await startFakeNode(t, () => problemResponse(401, 'unauthorized', 'A token is needed.'));
    const { code, err } = await runCliInProcess(['task', 'import', REAL_CRONTAB, ...URL_FLAG, '--server', node.url]);
    assert.equal(code, 1);
    assert.equal(err.match(/A token is needed/g)?.length, 1);
    assert.doesNotMatch(err, /line \d+/);
  });

  test('task import --dry-run validates and previews the schedules without a node, also as JSON', async (t) => {
    const unavailable = await startFakeNode(t, () => ({ status: 502 }));
    const serverFlags = ['--server', unavailable.url];
    const text = '17 * * * * root a "b c"\n~ 5 * * * root x%y\nCRON_TZ=Asia/Tokyo\n0 9 * * 1-5 root z';
    const few = await runCliInProcess([
      'task',
      'import',
      writeCrontab(t, text),
      ...URL_FLAG,
      '--timezone',
      'UTC',
      '--dry-run',
      ...serverFlags,
    ]);
    const undated = few.out.replace(/\d{4}-\d\d-\d\d (?:\d\d(?=:17)|(?=09:00))/g, (date) => date.replace(/\d/g, '#'));
    assert.deepEqual(undated.split('\n').slice(0, 5), [
      'LINE  WHEN                                       NEXT              COMMAND',
      '1     Every hour at minute 17 (UTC)              ####-##-## ##:17  a "b c"',
      '2     ~ 5 * * * (UTC)                            -                 x',
      '4     At 09:00 on Monday to Friday (Asia/Tokyo)  ####-##-## 09:00  z',
      '3 would be created · 0 rejected',
    ]);
    assert.match(few.err, /^xcron: not compared with a node: .* responded with 502/m);
    const long = writeCrontab(t, `@daily ${'long '.repeat(20)}`);
    const wide = await runCliInProcess(['task', 'import', long, ...URL_FLAG, '--dry-run', ...serverFlags]);
    assert.match(wide.out, /^LINE +WHEN +COMMAND$/m);
    const { code, out, err } = await runCliInProcess([
      'task',
      'import',
      REAL_CRONTAB,
      ...URL_FLAG,
      '--dry-run',
      ...serverFlags,
    ]);
    assert.equal(code, 1);
    const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    assert.match(out, /^26 would be created · 1 rejected\n.*checked in /m);
    assert.ok(out.includes(`checked in ${zone}, the time zone of this machine`), out);
    assert.match(err, /^line 27: rejected: @reboot is not supported: it refers to the startup of one machine/m);
    const asJson = JSON.parse(
      (await runCliInProcess(['task', 'import', REAL_CRONTAB, ...URL_FLAG, '--dry-run', '--json', ...serverFlags])).out,
    );
    assert.deepEqual([asJson.dry_run, asJson.created, asJson.refused[0].line], [true, 26, 27]);
    assert.equal(asJson.timezone, zone);
  });

  test('task import reads a thousand lines from standard input and creates all of them', async (t) => {
    const node = await startKeyTrackingNode(t);
    const stdin = Array.from({ length: 1_000 }, (_, index) => `${index % 60} 1 * * * job ${index}`).join('\n');
    const { code, out } = await runCliProcess(t, ['task', 'import', '-', ...URL_FLAG], {
      environment: { XCRON_SERVER: node.url },
      stdin,
    });
    assert.equal(code, 0, out);
    assert.match(out, /^1000 created · 0 rejected/);
    assert.equal(node.created.size, 1_000);
  });

  test('task import exits with 2 for a missing file or a directory', async (t) => {
    const { url } = await startKeyTrackingNode(t);
    for (const path of ['none', createTemporaryDirectory(t)]) {
      const { code, err } = await runCliInProcess(['task', 'import', path, ...URL_FLAG, '--server', url]);
      assert.equal(code, 2);
      assert.match(err, /cannot be read: E/);
    }
  });
});

test('the import warns of a line that probably needs "+"', async (t) => {
  const node = await startKeyTrackingNode(t);
  const file = join(createTemporaryDirectory(t), 'crontab');
  writeFileSync(file, 'CRON_TZ=UTC\n0 4 1,15 * 5 one\n0 19 1-7 * 3 two\n');
  const { out, err } = await runCliInProcess(['task', 'import', file, ...URL_FLAG, '--server', node.url]);
  assert.deepEqual(`${out}\n${err}`.match(/write "[^"]*"/g), ['write "0 19 1-7 * +3"']);
});
