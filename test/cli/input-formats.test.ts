import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseTimeBound } from '../../src/api/http/requests/time-bound.ts';
import { parseTaskFile } from '../../src/cli/apply/task-files.ts';
import { parseImportFile } from '../../src/cli/import/import-file.ts';
import { readImportSources } from '../../src/cli/import/import-sources.ts';
import { readBodyOption } from '../../src/cli/tasks/task-request.ts';
import { createTemporaryDirectory, runCliInProcess } from './cli-harness.ts';
import { startInMemoryNode } from './in-memory-node.ts';

const CREATE = ['task', 'create', '--url', 'http://127.0.0.1:9000/', '--json', '--schedule'];

test('every field accepts the same timestamps, and a schedule is stored as older members parse it', async (t) => {
  const { url } = await startInMemoryNode(t);
  const create = async (...flags: string[]) => {
    const { code, out, err } = await runCliInProcess([...CREATE, ...flags, '--server', url]);
    assert.equal(code, 0, err);
    return JSON.parse(out);
  };
  const utc = '2090-01-01T03:30:00.000Z';
  for (const [text, stored] of [
    ['2090-01-01T09:00:00+0530', '2090-01-01T09:00:00+05:30'],
    ['2090-01-01 03:30:00 +0000', '2090-01-01T03:30:00+00:00'],
    ['2090-01-01T04:30 +01:00', '2090-01-01T04:30:00+01:00'],
    ['2090-01-01T00:00:00,000-0330', '2090-01-01T00:00:00.000-03:30'],
  ]) {
    assert.equal((await create(text)).schedule, stored);
    assert.equal((await create('@daily', '--starts-at', text)).starts_at, utc);
    assert.equal((await create('@daily', '--ends-at', text)).ends_at, utc);
    assert.deepEqual(parseTimeBound(text.replace('+', ' '), 0), { kind: 'instant', atMs: Date.parse(utc) });
  }
  for (const offset of ['', '+530', '+0560', '+2400'])
    assert.equal(parseTimeBound(`2090-01-01T09:00${offset}`, 0), null);
});

test('a JSON body behind a comment is refused, and other text stays text', async () => {
  for (const text of ['// a\n{"a":1}', '/* a\nb */ [1, 2]', '# a\r\n# b\r\n[{}]'])
    assert.match((await readBodyOption(text)).error, /line 1, column 1: a comment/);
  for (const text of ['# Title\n[link](a)', '# a\n[section]\na=1', '#general', '# Hi\n{{name}}'])
    assert.equal((await readBodyOption(text)).value, JSON.stringify(text));
});

test('NDJSON has one task or CronJob per line, and keeps bodies and line numbers', () => {
  const line = (key: string) => `{"key":"${key}","schedule":"@daily","callback":{"body":{"a":1.0}}}`;
  for (const file of ['a.json', 'a.NDJSON', 'a.jsonl', 'a']) {
    const { tasks } = parseTaskFile(file, `${line('a')}\r\n\r\n${line('b')}\r\n`, null).value;
    assert.deepEqual(
      tasks.map((task) => `${task.locate()} ${task.json}`),
      [`${file}:1 ${line('a')}`, `${file}:3 ${line('b')}`],
    );
  }
  assert.match(parseTaskFile('a', `${line('a')}\n{"key":1,}`, null).error[0], /^a:2:9: .*trailing comma/);
  const cronJob = (name: string) =>
    JSON.stringify({ kind: 'CronJob', metadata: { name }, spec: { schedule: '@daily' } });
  const { entries } = parseImportFile(`${cronJob('a')}\n${cronJob('b')}\n`, { path: '' }).value;
  assert.deepEqual(
    entries.map((entry) => `${entry.line} ${entry.body.name}`),
    ['1 a', '2 b'],
  );
});

test('the extensions of a timer and its service ignore case', async (t) => {
  const read = async (timer: string, service: string) => {
    const directory = createTemporaryDirectory(t);
    writeFileSync(join(directory, timer), '[Timer]\nOnCalendar=daily\n');
    writeFileSync(join(directory, service), '[Service]\nRuntimeMaxSec=20\n');
    return (await readImportSources([join(directory, timer)], {})).value[0].parsed;
  };
  const parsed = await read('REPORT.TIMER', 'REPORT.SERVICE');
  assert.equal(parsed.entries.length, 1);
  assert.deepEqual(parsed, await read('REPORT.timer', 'REPORT.service'));
});

test('task get shows the only task with a name, and lists several', async (t) => {
  const { url } = await startInMemoryNode(t);
  const run = (...args: string[]) => runCliInProcess([...args, '--server', url]);
  const ids: string[] = [];
  for (const name of ['report', 'old report', 'old report'])
    ids.push(JSON.parse((await run(...CREATE, '@daily', '--name', name)).out).id);
  assert.equal(JSON.parse((await run('task', 'get', 'report', '--json')).out).id, ids[0]);
  const { code, out, err } = await run('task', 'get', 'old report');
  assert.deepEqual([code, out], [1, '']);
  assert.deepEqual(err.match(/^\d+/gm).sort(), ids.slice(1).sort());
  assert.match((await run('task', 'get', 'rep')).err, /no tasks have the name "rep"/);
});

test('CronJobs in a JSON array are imported in any key order, and a comment is reported', () => {
  const json = '{"metadata":{"name":"a"},"spec":{"schedule":"@daily"},"kind":"CronJob"}';
  assert.equal(parseImportFile(`[${json}]`, { path: '' }).value.entries[0].body.name, 'a');
  assert.match(parseImportFile(`// a\n${json}\n${json}`, { path: '' }).value.refused[0].reason, /a comment/);
});

test('a JSON body file in a code fence is refused', async (t) => {
  const file = join(createTemporaryDirectory(t), 'BODY.JSON');
  writeFileSync(file, '```json\n{}\n```\n');
  assert.match((await readBodyOption(`@${file}`)).error, /a backtick/);
});
