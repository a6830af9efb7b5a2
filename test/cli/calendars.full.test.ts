import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess } from './cli-harness.ts';
import { startInMemoryNode } from './in-memory-node.ts';

test('xcron calendar sets a calendar from a file, and shows, lists and removes it', async (t) => {
  const { url } = await startInMemoryNode(t);
  const file = join(createTemporaryDirectory(t), 'days.txt');
  const calendar = (...args: readonly string[]) => runCliInProcess(['calendar', ...args, '--server', url]);
  const setFrom = (text: string) => {
    writeFileSync(file, text);
    return calendar('set', 'de', file);
  };
  assert.match(
    (await setFrom('2027-05-17\n2027-12-24/2027-12-26\n')).out,
    /^de has 2 days and ranges, the last on 2027-12-26/,
  );
  assert.match((await setFrom('2027-05-17\r\n2027-12-24/2027-12-26')).out, /^de already had 2 days/);
  const empty = await setFrom('\n \n');
  assert.deepEqual([empty.code, empty.err.trim()], [2, `xcron: ${file} is empty`]);
  assert.equal((await calendar('show', 'de')).out.trim(), '2027-05-17\n2027-12-24/2027-12-26');
  assert.match((await calendar('list')).out, /^de +- +2 +2027-12-26$/m);
  assert.equal((await calendar('remove', 'de')).out.trim(), 'removed de');
  assert.equal((await calendar('show', 'de')).code, 1);
});

test('xcron calendar set previews the events and the moved runs, and show prints the names as text', async (t) => {
  const { url } = await startInMemoryNode(t);
  const file = join(createTemporaryDirectory(t), 'days.txt');
  const xcron = (...args: readonly string[]) => runCliInProcess([...args, '--server', url]);
  writeFileSync(file, '2027-12-24');
  await xcron('calendar', 'set', 'de', file);
  const schedule = ['--schedule', '0 9 7 5 *', '--timezone', 'UTC', '--except', 'de', '--otherwise', 'next_workday'];
  assert.equal((await xcron('task', 'create', ...schedule, '--url', 'https://example.com/')).code, 0);
  writeFileSync(file, '2027-05-07 Spring\u202e day\n2027-05-08 workday\n2027-05-11, Kite Day, Observance\n');
  const preview = await xcron('calendar', 'set', 'de', file, '--dry-run', '--exclude', 'Easter');
  assert.match(preview.out, /^de would have 1 day or range, and 1 extra workday/);
  assert.match(preview.out, /Omitted:\n {2}Kite Day \(marked "Observance"\): 2027-05-11/);
  assert.match(preview.out, /: 2027-05-07T09:00:00.000Z -> 2027-05-08T09:00:00.000Z/);
  assert.match(preview.err, /the exclude pattern "Easter" matches no event/);
  assert.equal((await xcron('calendar', 'show', 'de')).out.trim(), '2027-12-24');
  writeFileSync(file, '2027-05-07 Spring\u00ad day\n2027-05-08 workday');
  await xcron('calendar', 'set', 'de', file);
  const shown = await xcron('calendar', 'show', 'de');
  assert.equal(shown.out.trim(), '2027-05-07  # Spring\\u{ad} day\nworkday 2027-05-08');
});

test('a calendar in a code page causes a warning, unless its encoding is set', async (t) => {
  const { api, url } = await startInMemoryNode(t);
  const file = join(createTemporaryDirectory(t), 'days.csv');
  const set = (...args: readonly string[]) => runCliInProcess(['calendar', 'set', 'a', file, ...args, '--server', url]);
  const labels = { gbk: 'b2b9b0e0', 'windows-1251': 'f0e0e1eef7e8e920e4e5edfc', shift_jis: '94c7' };
  for (const [encoding, label] of Object.entries(labels)) {
    const body = Buffer.concat([Buffer.from('2027-05-03\n2027-05-08,'), Buffer.from(label, 'hex')]);
    const put = async (type: string) =>
      (await api.inject('PUT', '/v1/calendars/a', { text: body, headers: { 'content-type': type } })).text;
    writeFileSync(file, body);
    assert.match((await set()).err, /line 2 is not UTF-8.*--encoding/s);
    assert.match((await set('--encoding', encoding)).out, /1 extra workday/);
    assert.match(await put('text/csv'), /line 2 is not UTF-8/);
    assert.match(await put(`text/csv; charset=${encoding}`), /"workdays":\["2027-05-08"\]/);
  }
  assert.equal((await set('--encoding', 'unknown')).code, 2);
});

test('calendar set reads an iCalendar file that folds a line inside a character', async (t) => {
  const { url } = await startInMemoryNode(t);
  const file = join(createTemporaryDirectory(t), 'days.ics');
  const event = 'BEGIN:VEVENT\r\nDTSTART;VALUE=DATE:20270815\r\nSUMMARY:Mari\xc3\r\n \xa4\r\nEND:VEVENT';
  writeFileSync(file, `BEGIN:VCALENDAR\r\n${event}\r\nEND:VCALENDAR\r\n`, 'latin1');
  const { out } = await runCliInProcess(['calendar', 'set', 'a', file, '--dry-run', '--server', url]);
  assert.match(out, /Mariä: 2027-08-15/);
});

test('calendar set and apply refuse text that could mean further days, also in a dry run', async (t) => {
  const { url } = await startInMemoryNode(t);
  const file = join(createTemporaryDirectory(t), 'days.json');
  const days = ['24 Dec 2038 (5 days)'];
  writeFileSync(file, JSON.stringify(days));
  const set = await runCliInProcess(['calendar', 'set', 'a', file, '--server', url]);
  assert.match(set.err, /"5 days" in line 1 could mean days besides 2038-12-24/);
  assert.notEqual(set.code, 0);
  writeFileSync(file, JSON.stringify({ calendars: [{ name: 'b', days }] }));
  for (const flags of [['--dry-run'], []]) {
    const { err, code } = await runCliInProcess(['apply', file, ...flags, '--server', url]);
    assert.match(err, /could mean days besides 2038-12-24/);
    assert.notEqual(code, 0);
  }
});
