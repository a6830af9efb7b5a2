import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { formatProgress, formatProgressBar } from '../../src/cli/terminal.ts';
import { findClosestName } from '../../src/lib/text/did-you-mean.ts';
import { formatTable } from '../../src/lib/text/table.ts';
import { escapeControlCharacters, truncateText } from '../../src/lib/text/untrusted-text.ts';
import { prettyPrintLogLine } from '../../src/server/node-log.ts';
import { anyCharacter } from '../support/any-character.ts';
import { randomizedTest } from '../support/randomized.ts';

randomizedTest(
  'escapeControlCharacters escapes terminal control characters and leaves plain text unchanged',
  async () => {
    assert.equal(
      escapeControlCharacters('\u001b]0;x\u0007\n\u009b\u202e\u2028'),
      '\\u{1b}]0;x\\u{7}\\n\\u{9b}\\u{202e}\\u{2028}',
    );
    assert.equal(escapeControlCharacters('{"s":"\\u00e9 ü 日本 🎉"}'), '{"s":"\\u00e9 ü 日本 🎉"}');
    await fc.assert(
      fc.property(fc.string({ unit: anyCharacter }), (text) => {
        assert.doesNotMatch(escapeControlCharacters(text), /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/u);
      }),
    );
  },
);

test('truncateText never splits a surrogate pair', () => {
  assert.equal(truncateText('abc', 3), 'abc');
  assert.equal(truncateText('abcd', 3), 'ab…');
  assert.equal(truncateText('🎉🎉🎉', 3), '🎉🎉🎉');
  assert.equal(truncateText('🎉🎉🎉🎉', 3), '🎉🎉…');
});

test('formatTable aligns columns, including wide characters', () => {
  assert.deepEqual(
    formatTable(
      ['A', 'B'],
      [
        ['日本', 'x'],
        ['a', ''],
      ],
    ),
    ['A     B', '日本  x', 'a'],
  );
});

test('findClosestName suggests a known name only if it is similar enough', () => {
  const known = ['http_port', 'http_host', 'data_dir'];
  assert.equal(findClosestName('htpt_port', known), 'http_port');
  assert.equal(findClosestName('datadir', known), 'data_dir');
  assert.equal(findClosestName('zebra', known), undefined);
});

test('prettyPrintLogLine formats a JSON log line for a terminal', () => {
  const line =
    '{"level":"info","time":"2027-01-01T12:03:04.123Z","node_id":"n1","role":"leader","term":3,"msg":"role\\u001b changed"}\n';
  assert.equal(prettyPrintLogLine(line), '12:03:04.123 info  role\\u{1b} changed role=leader term=3');
});

test('the progress bar shows a percentage, or only a count while the total is unknown', () => {
  const label = 'tasks paused';
  assert.equal(
    formatProgressBar({ done: 34_000, total: 100_000, label }),
    '[######..............]  34 %  34,000 of 100,000 tasks paused',
  );
  assert.equal(formatProgressBar({ done: 1_200, total: null, label }), '1,200 tasks paused');
  assert.equal(formatProgress({ done: 5, total: 10, label }), '5 of 10 tasks paused');
  // `done` exceeds `total` if other clients created tasks in the meantime, and `total` may be zero.
  assert.match(formatProgressBar({ done: 11, total: 10, label }), /^\[#{20}\] 100 %/);
  assert.match(formatProgressBar({ done: 0, total: 0, label }), /100 %/);
});

test('a table fits every width, keeps ids whole and names the columns that it hides', () => {
  const id = '289057701458138645';
  const headers = ['ID', 'EMPTY', 'AT', 'NAME'];
  const rows = [[id, '-', '2027-01-01T09:00:00.000Z', `a b/${'日'.repeat(30)}`]];
  for (let width = 20; width <= 130; width += 1) {
    const lines = formatTable(headers, rows, width, ['AT']);
    for (const line of lines) assert.ok(line.replaceAll('日', 'xx').length <= width, line);
    const text = lines.join(' ');
    assert.ok(text.includes(id), text);
    assert.equal(text.match(/日/g)?.length, 30);
    assert.notEqual(text.includes('2027-01-01'), text.includes('also shows AT'), text);
  }
  assert.deepEqual(formatTable(headers, rows, 130), formatTable(headers, rows));
});
