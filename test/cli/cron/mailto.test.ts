import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCrontab } from '../../../src/cli/cron/crontab.ts';

const parse = (text: string) => parseCrontab(text, { dialect: 'cron', mailto: true });

test('every MAILTO gives its addresses or a warning, and never an error', () => {
  const both = 'mailto:a@x.example,b@x.example';
  for (const [value, url, warning = /^$/] of [
    ['a@x.example,b@x.example', both],
    [' "a@x.example, b@x.example,"\r', both],
    ["'a@x.example'; 'b@x.example'", both],
    ['a@x.example b@x.example', both],
    ['"a@x.example" # b@x.example', 'mailto:a@x.example'],
    ['root,a@x.example', 'mailto:a@x.example', /skips root/],
    ['Ann <a@x.example>', 'mailto:a@x.example', /skips Ann/],
    ...['', '""', 'root', '$ADMIN', "o'hara@x.example", 'a@x.example?cc=b'].map(
      (unusable) => [unusable, null, /no address.*--on-failure-url/] as const,
    ),
    [Array.from({ length: 11 }, (_, at) => `a${at}@x.example`).join(), null, /at most 10/],
  ] as const) {
    const { entries, errors, warnings } = parse(`MAILTO=${value}\n@daily a`);
    assert.deepEqual([errors, entries[0]?.mailUrl], [[], url], value);
    assert.match(warnings.map(({ reason }) => reason).join(), warning, value);
  }
});

test('MAILTO applies until the next one, and only with --mailto', () => {
  const text = '@daily a\nMAILTO=b@x.example\nA=1\n@daily b\nMAILTO=c@x.example\n@daily c\nMAILTO=""\n@daily d';
  assert.deepEqual(
    parse(text).entries.map(({ mailUrl }) => mailUrl),
    [null, 'mailto:b@x.example', 'mailto:c@x.example', null],
  );
  assert.ok(parseCrontab(text, { dialect: 'cron' }).entries.every(({ mailUrl }) => mailUrl === null));
});
