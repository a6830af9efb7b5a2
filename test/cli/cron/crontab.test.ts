import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  AGREEMENT_MS,
  Agreement,
  LASTING_DISAGREEMENT_MS,
  OBSERVATION_INTERVAL_MS,
} from '../../../src/cli/cron/agreement.ts';
import { CommandOutput, keepEnd } from '../../../src/cli/cron/command-output.ts';
import { parseCrontab } from '../../../src/cli/cron/crontab.ts';
import { nameLines } from '../../../src/cli/cron/line-names.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

const parse = (lines: readonly string[], syntax = {}) => parseCrontab(lines.join('\n'), { dialect: 'cron', ...syntax });

test('a variable applies to the lines below it, and a percent sign starts the input', () => {
  const { entries, errors } = parse(['@reboot a', 'A = " x "', 'CRON_TZ=Asia/Tokyo', '0 3 * * * date +\\%F%one%two']);
  assert.deepEqual(errors, []);
  assert.deepEqual(
    entries.map(({ schedule, variables, timezone, command, input }) => [
      schedule,
      variables.A,
      timezone,
      command,
      input,
    ]),
    [
      [null, undefined, null, 'a', ''],
      ['0 3 * * *', ' x ', 'Asia/Tokyo', 'date +%F', 'one\ntwo\n'],
    ],
  );
});

test('supercronic has years and seconds, a literal percent sign, global variables and no overlap', () => {
  const lines = ['0 3 * * * 2090 date +%F', '*/5 * * * * * * b', 'A=1'];
  const { entries } = parse(lines, { dialect: 'supercronic' });
  assert.deepEqual(
    entries.map(({ schedule, command, variables, settings }) => [schedule, command, variables.A, settings.overlap]),
    [
      ['0 0 3 * * * 2090', 'date +%F', '1', 'skip'],
      ['*/5 * * * * *', 'b', '1', 'skip'],
    ],
  );
  assert.equal(parse(lines).errors.length, 2);
});

test('the flags of other crons get a warning, except the one against overlap', () => {
  const { entries, warnings } = parse(['@daily -n a', '-0 3 * * * a', '@daily -s a']);
  assert.deepEqual([warnings.map(({ line }) => line), entries[2]?.settings], [[1, 2], { overlap: 'skip' }]);
});

test('settings apply only to the command directly below them', () => {
  const { entries, warnings } = parse([
    '# xcron: name=a',
    '# @daily off',
    '@daily b',
    '#xcron: deadline=2h attempts=3',
    '@daily c',
  ]);
  assert.deepEqual(
    entries.map(({ settings }) => settings),
    [{}, { deadline: 7_200_000, attempts: 3 }],
  );
  assert.deepEqual(
    warnings.map(({ line }) => line),
    [1],
  );
});

test('a default name has the program, and never a part of a variable', () => {
  const nameOf = (command: string): string =>
    nameLines([{ user: null, command, input: '', timing: [] }])[0]?.replace(/-[\da-f]{8}$/, '') ?? '';
  for (const command of [
    '/bin/dump -p x',
    'P=secret dump',
    'P="a secret" Q=\'b c\' dump',
    'P=a\\ secret dump',
    'cd /app && ./dump',
  ])
    assert.equal(nameOf(command), 'dump', command);
  for (const command of [
    'P=$(echo secret x) dump',
    'P=`echo secret x` dump',
    'P="$(echo " secret ")" dump',
    'P=a/secret',
  ])
    assert.equal(nameOf(command), 'command', command);
});

test('only identical commands hash their schedule', () => {
  const line = (command: string, schedule: string) => ({ user: null, command, input: '', timing: [schedule] });
  assert.deepEqual(nameLines([line('a', '@daily')]), nameLines([line('a', '@hourly')]));
  const names = nameLines([line('a', '@daily'), line('a', '@hourly'), line('a', '@hourly')]);
  assert.equal(new Set(names).size, 3);
  assert.equal(nameLines([line('a', '@hourly'), line('a', '@daily')])[1], names[0]);
});

test('a dry run prints the next runs, and fails on a bad line with its cause', async (t) => {
  const path = join(createTemporaryDirectory(t), 'crontab');
  const dryRun = (text: string) => {
    writeFileSync(path, text);
    return runCliInProcess(['cron', path, '--dry-run']);
  };
  const { code, out, err } = await dryRun('\uFEFFMAILTO=me\r\nCRON_TZ=UTC\r\n0 3 * * * backup\r\n0 0 31 2 * off\r\n');
  assert.equal(code, 0);
  assert.match(out, /^line 3: backup-\w{8}\n[\s\S]*next +(\S+T03:00:00\S+ ?){3}$/);
  assert.match(err, /:1: MAILTO has no effect.*--on-failure-url.*\n.*warning: .*:4: /);
  for (const [text, cause] of [
    ['61 * * * * a', /:1: .*61/],
    ['* * * * *', /then a command/],
    ['# xcron: dedline=1h\n@daily a', /did you mean deadline/],
    ['# xcron: attempts=0\n@daily a', /allowed: 1 to 100/],
    ['# xcron: name=a\n@daily a\n# xcron: name=a\n@daily b', /:4: line 2 has the name a too/],
    ['CRON_TZ=Mars/Olympus\n@daily a', /not a known time zone/],
    ['@daily root backup', /add --users or --no-users/],
    ['@daily a\n'.repeat(1_001), /1000 commands/],
  ] as const) {
    const result = await dryRun(text);
    assert.equal(result.code, 2, text);
    assert.match(result.err, cause);
  }
});

test('output becomes plain lines, and only its end is kept', () => {
  const logged: string[] = [];
  const output = new CommandOutput('job', (lines) => logged.push(lines));
  for (const byte of Buffer.from('\x1b[31mré\x1b[0m\x1b]0;title\x07d\r\n\0\x01b')) output.write(Buffer.of(byte));
  output.flush();
  assert.deepEqual(logged, ['job | réd', 'job | \uFFFDb']);
  for (let chunk = 0; chunk < 10; chunk += 1) output.write(Buffer.alloc(60_000, 'é'));
  assert.ok(logged.every(({ length }) => length < 80_000) && output.tail.length < 5_000);
  assert.equal(keepEnd('aéééz', 7), '…éz');
});

test('runners agree after a minute without another file and without a gap', () => {
  const agreement = new Agreement('a');
  let nowMs = 0;
  const observe = (fingerprints: readonly string[], forMs: number): readonly string[] =>
    Array.from({ length: forMs / OBSERVATION_INTERVAL_MS }, () => {
      nowMs += OBSERVATION_INTERVAL_MS;
      return agreement.observe(fingerprints, nowMs);
    });
  for (const interrupt of [
    () => {},
    () => observe(['a', 'b'], 5_000),
    () => observe([], 5_000),
    () => (nowMs += 20_000),
  ]) {
    interrupt();
    assert.deepEqual(new Set(observe(['a', 'a'], AGREEMENT_MS)), new Set(['waiting']));
    assert.deepEqual(observe(['a'], OBSERVATION_INTERVAL_MS), ['agreed']);
  }
  const verdicts = observe(['a', 'b'], LASTING_DISAGREEMENT_MS + 2 * OBSERVATION_INTERVAL_MS);
  assert.deepEqual(verdicts.slice(-3), ['waiting', 'lasting', 'waiting']);
});
