import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { CrontabFiles } from '../../../src/cli/cron/crontab-files.ts';
import { listLines, toCrontab } from '../../../src/cli/cron/load-crontab.ts';
import { findPathThatOthersCanWrite } from '../../../src/cli/cron/path-ownership.ts';
import { ok } from '../../../src/lib/base/result.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

const OPTIONS = { dialect: 'cron', storeOutput: true };
const isRoot = process.geteuid?.() === 0;

function open(t: TestContext, contents: Record<string, string>, ...names: readonly string[]) {
  const directory = createTemporaryDirectory(t);
  const path = (name: string): string => join(directory, name);
  const write = (name: string, text: string): void => writeFileSync(path(name), text, { mode: 0o644 });
  for (const [name, text] of Object.entries(contents)) write(name, text);
  const messages: string[] = [];
  const print = (message: string): void => void messages.push(message.replaceAll(`${directory}/`, ''));
  const files = new CrontabFiles(names.map(path), OPTIONS, print);
  files.load();
  return {
    files,
    path,
    write,
    messages,
    commands: () => listLines(files.files, print).map(({ command }) => command),
    checkThrice: () => [files.check(), files.check(), files.check()],
  };
}

test('a crontab can use "+" and "#L", and a line that probably needs "+" gets a warning', (t) => {
  const text = '0 9 12-18 * +Saturday one\n0 9 * * FRI#L two\n0 19 1-7 * 3 three\n';
  const { commands, messages } = open(t, { a: text }, 'a');
  assert.deepEqual(commands(), ['one', 'two', 'three']);
  assert.match(messages.join('\n'), /^[^\n]*a:3[^\n]*write "0 19 1-7 \* \+3"$/);
});

test('a changed file is reloaded once it has been unchanged for two checks', (t) => {
  const { files, write, commands, checkThrice } = open(t, { a: '@daily one\n' }, 'a');
  assert.deepEqual(checkThrice(), [false, false, false]);
  write('a', '@daily half\n');
  assert.deepEqual([files.check(), files.check()], [false, false]);
  write('a', '@daily half\n@daily whole\n');
  assert.deepEqual(
    [checkThrice(), commands()],
    [
      [false, false, true],
      ['half', 'whole'],
    ],
  );
});

for (const [text, message] of [
  ['@daily clean /srv', /^a is not reloaded without SIGHUP: it does not end in a newline/],
  ['61 * * * * bad\n', /^a:1: .*a is not loaded because of its errors; the previous one stays in use$/],
  [null, /^a does not exist; the previous one stays in use$/],
] as const)
  test(`the previous file stays in use, and one message says why: ${JSON.stringify(text)}`, (t) => {
    const { path, write, commands, checkThrice, messages } = open(t, { a: '@daily one\n' }, 'a');
    if (text === null) rmSync(path('a'));
    else write('a', text);
    assert.ok(![...checkThrice(), ...checkThrice()].includes(true));
    assert.deepEqual(commands(), ['one']);
    assert.match(messages.join(), message);
    assert.equal(messages.join().match(/stays in use/g)?.length, 1);
  });

for (const text of ['', '\uFEFF', ' '])
  test(`the lines of an emptied file stop after twelve checks: ${JSON.stringify(text)}`, (t) => {
    const { files, write, commands, messages } = open(t, { a: '@daily one\n' }, 'a');
    write('a', text);
    const changes = Array.from({ length: 30 }, () => files.check());
    assert.deepEqual([changes.indexOf(true), changes.lastIndexOf(true), commands()], [12, 12, []]);
    assert.deepEqual(messages.slice(1), ['warning: a has no commands to run']);
    assert.match(messages[0], /^a is empty, .* for a minute; the previous one stays in use$/);
    assert.deepEqual(toCrontab(files.files, ok('UTC'), OPTIONS, () => {}).value.lines, []);
  });

test('a file that is empty while it is rewritten keeps its lines', (t) => {
  const { files, write, commands, checkThrice } = open(t, { a: '@daily one\n' }, 'a');
  write('a', '');
  for (let check = 0; check < 12; check += 1) assert.equal(files.check(), false);
  assert.deepEqual(commands(), ['one']);
  write('a', '@daily two\n');
  assert.deepEqual([checkThrice().at(-1), commands()], [true, ['two']]);
});

test('a swapped symbolic link is reloaded', (t) => {
  const { files, path, commands, checkThrice } = open(t, { old: '@daily one\n', new: '@daily two\n' }, 'link');
  symlinkSync('old', path('link'));
  files.load();
  rmSync(path('link'));
  symlinkSync('new', path('link'));
  assert.deepEqual([checkThrice().at(-1), commands()], [true, ['two']]);
});

test("a directory has cron's rule for names, and a bad file stops no other", (t) => {
  const contents = {
    a: '@daily one\n',
    'a.dpkg-old': '@daily old\n',
    'a~': '@daily old\n',
    bad: 'x\n',
    'c_d-1': '@daily two\n',
  };
  const { path, write, commands, checkThrice, messages } = open(t, contents, '.');
  assert.deepEqual(commands(), ['one', 'two']);
  assert.match(messages.join('\n'), /^bad:1: .*\nbad is not loaded because of its errors$/);
  rmSync(path('a'));
  mkdirSync(path('folder'));
  write('bad', '@daily three\n');
  assert.deepEqual([checkThrice().at(-1), commands()], [true, ['three', 'two']]);
});

test('identical commands in two files both run, and a name can move between files', (t) => {
  const named = '# xcron: name=x\n@daily named\n';
  const { path, write, commands, checkThrice, messages } = open(
    t,
    { a: '@daily one\n', b: `@daily one\n${named}` },
    'b',
    'a',
  );
  write('a', `@daily one\n${named}`);
  write('b', '@daily one\n');
  assert.deepEqual([checkThrice().at(-1), commands(), messages], [true, ['one', 'named', 'one'], []]);
  write('b', named);
  utimesSync(path('b'), 0, 0);
  checkThrice();
  assert.deepEqual([commands(), messages], [['one', 'named'], ['a:3 does not run: b:2 has the name x too']]);
});

test('one file has the fingerprint and the names that 0.3.0 gives it', (t) => {
  const { files } = open(t, { a: '0 0 31 2 * echo a\n30 2 * * * echo a\n' }, 'a');
  const { value } = toCrontab(files.files, ok('UTC'), OPTIONS, () => {});
  assert.deepEqual([value.fingerprint, value.lines.map(({ name }) => name)], ['d320f508ac81', ['echo-58a609c3']]);
});

test('root loads automatically only where nobody else can write', (t) => {
  const { files, path, write, commands, checkThrice, messages } = open(t, { a: '@daily one\n' }, 'a');
  mkdirSync(path('open'));
  chmodSync(path('open'), 0o777);
  write('open/b', '@daily planted\n');
  symlinkSync('open/b', path('link'));
  assert.equal(findPathThatOthersCanWrite(path('a')), null);
  assert.equal(findPathThatOthersCanWrite(path('link')), isRoot ? path('open') : null);
  const directory = new CrontabFiles([path('open')], OPTIONS, () => {});
  assert.deepEqual(directory.load(), isRoot ? [path('open/b')] : []);

  chmodSync(path('a'), 0o664);
  write('a', '@daily two\n');
  assert.equal(checkThrice().at(-1), !isRoot);
  if (isRoot) assert.match(messages.join(), /^a is not reloaded without SIGHUP: users other than root can write to a;/);
  files.load();
  assert.deepEqual(commands(), ['two']);
});

test("supercronic's years bound the runs of a line, in its time zone", async (t) => {
  const { path } = open(t, { a: 'CRON_TZ=Asia/Tokyo\n0 0 1 1 * 2090-2091 true\n' });
  const { out } = await runCliInProcess(['cron', path('a'), '--dialect', 'supercronic', '--dry-run']);
  assert.match(out, /next +2090-01-01T00:00:00\+09:00, 2091-01-01T00:00:00\+09:00$/m);
});
