import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { printDuration } from '../../src/duration.ts';
import { TASK_FIELD_ENTRIES } from '../../src/tasks/fields/task-fields.ts';
import { DEFAULT_RETRY, DEFAULT_TIMEOUT_MS } from '../../src/tasks/limits.ts';
import type { ReadTask } from '../../src/ui/api/answers.ts';
import { dependsOnZone, tooLong, withFreshTime } from '../../src/ui/tasks/schedule-text.ts';
import {
  createRequest,
  curlLine,
  DEFAULT_FORM,
  formOf,
  previewRequest,
  type TaskForm,
  updateRequest,
} from '../../src/ui/tasks/task-form.ts';

const FORM: TaskForm = { ...DEFAULT_FORM, schedule: '@daily', url: 'http://127.0.0.1:9000/' };

const TASK: ReadTask = {
  id: '1',
  name: 'report',
  tags: ['a', 'b'],
  schedule: '0 9 * * *',
  timezone: 'Europe/Berlin',
  dst: 'once',
  callback: { url: 'http://127.0.0.1:9000/', method: 'POST', headers: { 'x-a': '1', 'x-b': '2' } },
  bodyText: '{"n":  1.0}',
  retry: { attempts: 16, backoff: '1s', backoff_max: '20m' },
  timeout: '30s',
  misfire: 'latest',
  overlap: 'allow',
  delivery: 'at_least_once',
  state: 'scheduled',
  version: 3,
  next_at: null,
  last_scheduled_at: null,
  run_count: 0,
  open_executions: 0,
  last_run: null,
  created_at: '2027-01-01T00:00:00.000Z',
  updated_at: '2027-01-01T00:00:00.000Z',
  finished_at: null,
};

describe('the request of a new task', () => {
  test('a schedule that no node takes is said to be too long here: asked for its preview, none would answer', () => {
    const long = '* '.repeat(3_000);
    assert.match(createRequest({ ...FORM, schedule: long }).problems['/schedule'] ?? '', /at most 512 characters/);
    assert.deepEqual([tooLong(`${'* '.repeat(255)}*  `), tooLong('x'.repeat(512))], [null, null]);
    assert.notEqual(tooLong('x'.repeat(513)), null);
  });

  test('and its preview take days with a comma at the end, and blanks around values', () => {
    const typed = { ...FORM, except: ' 2027-12-24, 2027-12-31, ', starts_at: ' 2027-01-01T00:00:00Z ', jitter: '5m ' };
    const { except, starts_at, jitter } = JSON.parse(createRequest(typed).text);
    assert.deepEqual([except, starts_at, jitter], [['2027-12-24', '2027-12-31'], '2027-01-01T00:00:00Z', '5m']);
    const { path, query } = previewRequest(typed, null);
    assert.equal(path, 'v1/schedule/preview');
    assert.deepEqual([query.except, query.starts_at, query.jitter], [except.join(), starts_at, jitter]);
    assert.equal(previewRequest(typed, '7').path, 'v1/tasks/7/preview');
  });

  test('says what was given, and nothing that would be so anyway', () => {
    assert.deepEqual(JSON.parse(createRequest(FORM).text), {
      schedule: '@daily',
      callback: { url: 'http://127.0.0.1:9000/' },
    });
    const full: TaskForm = {
      ...DEFAULT_FORM,
      name: 'report',
      tags: ' a, b,, a ',
      schedule: ' 0 9 * * * ',
      timezone: 'Europe/Berlin',
      url: 'https://example.com/',
      method: 'PUT',
      headers: 'X-A: 1\n\n x-b :2: 3 ',
      body: '{"n":1.0}',
      attempts: '3',
      backoff: '2s',
      backoffMax: '1m',
      timeout: '2m',
      delivery: 'at_most_once',
      overlap: 'queue',
      max_runs: '3',
      misfire: 'all',
      misfire_max: '7',
      except: '2027-12-24, 2027-12-31',
      on_failure: 'none',
    };
    const { text, problems } = createRequest(full);
    assert.deepEqual(problems, {});
    assert.deepEqual(JSON.parse(text), {
      name: 'report',
      tags: ['a', 'b'],
      schedule: '0 9 * * *',
      timezone: 'Europe/Berlin',
      callback: { url: 'https://example.com/', method: 'PUT', headers: { 'X-A': '1', 'x-b': '2: 3' }, body: { n: 1 } },
      retry: { attempts: 3, backoff: '2s', backoff_max: '1m' },
      timeout: '2m',
      delivery: 'at_most_once',
      misfire: 'all',
      misfire_max: 7,
      overlap: 'queue',
      max_runs: 3,
      except: ['2027-12-24', '2027-12-31'],
      on_failure: { url: null },
    });
  });

  for (const [name, { example, choiceLabels = {}, label = name }] of TASK_FIELD_ENTRIES)
    test(`has what is typed at "${label}", and the form of that task shows it again`, () => {
      const typed = example ?? Object.keys(choiceLabels).at(-1) ?? '7';
      const asked = JSON.parse(createRequest({ ...FORM, [name]: typed }).text);
      assert.equal(formOf({ ...TASK, [name]: asked[name] })[name], typed);
    });

  test('leaves out what the node has by itself, and no more', () => {
    const { attempts, backoff, backoffMax, timeout } = DEFAULT_FORM;
    const defaults = [DEFAULT_RETRY.backoffMs, DEFAULT_RETRY.backoffMaxMs, DEFAULT_TIMEOUT_MS].map(printDuration);
    assert.deepEqual([Number(attempts), backoff, backoffMax, timeout], [DEFAULT_RETRY.attempts, ...defaults]);
  });

  test('text that is not JSON goes out as text', () => {
    const read = JSON.parse(createRequest({ ...FORM, body: 'a=1&b="2"\n' }).text);
    assert.equal(read.callback.body, 'a=1&b="2"\n');
  });

  test('holds the body byte for byte', () => {
    const body = '{"2": 1, "1": 1.0, "2": 12345678901234567890}';
    assert.ok(createRequest({ ...FORM, body: `\n${body}\n` }).text.includes(`"body": ${body}\n`));
  });

  test('what the page sees itself is said at its field', () => {
    const bad = { ...FORM, schedule: ' ', url: '', headers: 'no colon', body: '{', attempts: 'x' };
    assert.deepEqual(Object.keys(createRequest(bad).problems).sort(), [
      '/callback/body',
      '/callback/headers',
      '/callback/url',
      '/retry/attempts',
      '/schedule',
    ]);
  });

  test('is JSON, whatever is typed', () => {
    const typedText = fc.string();
    fc.assert(
      fc.property(
        fc.record({
          name: typedText,
          tags: typedText,
          schedule: typedText,
          url: typedText,
          headers: typedText,
          attempts: typedText,
        }),
        (typed) => {
          const read = JSON.parse(createRequest({ ...FORM, ...typed }).text);
          assert.equal(read.schedule, typed.schedule.trim());
          assert.equal(read.callback.url, typed.url.trim());
        },
      ),
    );
  });
});

describe('the request of a change', () => {
  const before = formOf(TASK);
  const changes = (changed: Partial<TaskForm>) => JSON.parse(updateRequest({ ...before, ...changed }, before).text);

  test('says what was changed alone', () => {
    assert.deepEqual(changes({}), {});
    assert.deepEqual(changes({ name: '' }), { name: null });
    assert.deepEqual(changes({ timeout: '5m' }), { timeout: '5m' });
    assert.deepEqual(changes({ schedule: '@daily', backoff: '2s' }), { schedule: '@daily', retry: { backoff: '2s' } });
    assert.deepEqual(changes({ body: '' }), { callback: { body: null } });
    const limited = formOf({ ...TASK, limit: 'mail', on_success: { url: 'http://127.0.0.1:9000/' } });
    const cleared = updateRequest({ ...limited, limit: '', on_success: '', misfire: 'all' }, limited).text;
    assert.deepEqual(JSON.parse(cleared), { misfire: 'all', limit: null, on_success: null });
    assert.deepEqual(changes({ misfire_max: '' }), {});
  });

  test('a call to who is told loses only what was taken out of it', () => {
    const url = 'https://example.com/told';
    const told = formOf({ ...TASK, on_failure: { url, headers: { 'x-a': '1', 'x-b': '2' }, format: 'chat' } });
    assert.equal(told.on_failure, `{"url":"${url}","headers":{"x-a":"1","x-b":"2"},"format":"chat"}`);
    const changed = (on_failure: string) => JSON.parse(updateRequest({ ...told, on_failure }, told).text).on_failure;
    assert.equal(changed(told.on_failure), undefined);
    assert.deepEqual(changed(url), { url, headers: null, format: null });
    assert.deepEqual(changed(`{"url":"${url}","headers":{"x-b":"2"},"recovered":true}`), {
      ...{ url, headers: { 'x-b': '2', 'x-a': null }, recovered: true, format: null },
    });
  });

  test('a header that was taken out is removed', () =>
    assert.deepEqual(changes({ headers: 'X-A: 1\nx-c: 3' }), {
      callback: { headers: { 'X-A': '1', 'x-c': '3', 'x-b': null } },
    }));

  test('a copy of a task whose instant has passed gets one that is soon', () => {
    const nowMs = Date.UTC(2027, 0, 1);
    for (const past of ['2026-12-31T00:00:00Z', '1700000000', '1700000000000'])
      assert.equal(withFreshTime(past, nowMs), '2027-01-01T00:10:00Z');
    for (const same of ['2027-06-01T00:00:00+02:00', '0 9 * * *', '@every 5m'])
      assert.equal(withFreshTime(same, nowMs), same);
  });

  test('a form of a task, sent as a new one, is the same task', () => {
    const { name, tags, schedule, timezone, callback } = TASK;
    const { method: _, ...rest } = callback;
    const { text } = createRequest(before);
    assert.deepEqual(JSON.parse(text), { name, tags, schedule, timezone, callback: { ...rest, body: { n: 1 } } });
    assert.ok(text.includes('"body": {"n":  1.0}'), text);
  });
});

describe('the line for a shell', () => {
  const line = (body: string, signedIn = false) =>
    curlLine({
      method: 'POST',
      url: 'http://127.0.0.1:8000/v1/tasks',
      headers: { 'content-type': 'application/json' },
      body,
      signedIn,
    });

  test('gives a shell the very bytes, whatever is in them', () => {
    for (const body of [`{"a":"it's $HOME \\"x\\" \`y\`"}`, "''", 'a\nb', '{"a":"–"}']) {
      const echo = line(body).replace(/^curl/, 'printf "%s|"');
      const shown = execFileSync('sh', ['-c', echo], { encoding: 'utf8' }).split('|');
      assert.equal(shown.at(-2), body);
    }
  });

  test('names the token, and never tells it', () => {
    assert.ok(line('{}', true).includes('"authorization: Bearer $XCRON_API_TOKEN"'));
    assert.ok(!line('{}').includes('authorization'));
  });
});

test('the time in the zone of a schedule is only told if the schedule depends on a zone', () => {
  for (const schedule of ['0 9 * * *', '@daily', '@every_minute']) assert.ok(dependsOnZone(schedule), schedule);
  for (const schedule of ['@every 90s', '2027-01-01T00:00:00Z', '1800000000']) assert.ok(!dependsOnZone(schedule));
});
