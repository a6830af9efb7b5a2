import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UTC_ZONE } from '../../../src/schedule/zones/time-zone.ts';
import { findLiteralPlaceholders } from '../../../src/tasks/callbacks/literal-placeholders.ts';
import { checkReferences } from '../../../src/tasks/variables/check-references.ts';
import { expandCallback } from '../../../src/tasks/variables/expand.ts';

const URL = 'https://shop.example/';
const FACTS = { id: '7-1', nominalMs: Date.UTC(2027, 0, 4), zone: UTC_ZONE };
const toCallback = (body: string | null, url = URL) => ({ url, method: 'POST', headers: {}, body }) as const;

for (const [text, message] of [
  [`\${run.dat}`, /did you mean \$\{run\.date\}/],
  [`\${run.Date}`, /did you mean \$\{run\.date\}/],
  [`\${run:date}`, /did you mean \$\{run\.date\}/],
  [`\${run.yesterday}`, /did you mean \$\{run\.date-1d\}/],
  ['%24%7Brun.foo%7D', /the names are date, /],
  [`\${run.date-1w}`, /in m, h, d or mo/],
  [`\${run.date-10000d}`, /four digits/],
  [`\${run.date:YYYY}`, /no format/],
  [`\${run.id-1d}`, /id takes no offset/],
  [`\${run.previous.id}`, /id has no previous value/],
  [`\${run.previous.dat}`, /did you mean \$\{run\.previous\.date\}/],
  [`\${run.previous}`, /did you mean \$\{run\.previous\.time\}/],
  [`\${run.previous.date-1w}`, /in m, h, d or mo/],
  ['${run.date', /closing brace/],
  [`at \${run.unix:number}`, /":number" needs/],
  [`\${run.id}`.repeat(101), /at most 100/],
] as const)
  test(`${text.slice(0, 30)} is refused with its cause`, () =>
    assert.match(checkReferences(toCallback(JSON.stringify(text)), 'all') ?? '', message));

test('a variable is refused in a host, in the name of a secret and for a worker', () => {
  const check = (url: string) => checkReferences(toCallback(null, url), 'url') ?? '';
  assert.match(check(`https://\${run.year}.example/`), /host/);
  assert.match(check(`${URL}$%7Bsecret:key-\${run.year}%7D`), /secret/);
  assert.match(check(`xcron://shop/\${run.date}`), /worker/);
  assert.equal(check(`${URL}\${secret:key}/\${run.date}`), '');
});

test('only a whole JSON string becomes a number, and an encoded reference is replaced', () => {
  const body = `{"at": "\${run.unix-1m:number}", "\${run.unix}": "%24%7Brun.date%7D \${date}"}`;
  const expected = `{"at": 1799020740, "1799020800": "2027-01-04 \${date}"}`;
  assert.equal(expandCallback(toCallback(body), 'all', FACTS).body, expected);
  assert.equal(expandCallback(toCallback(body), 'url', FACTS).body, body);
});

// A quadratic scan of these bodies would take hours.
for (const piece of [
  '${run.',
  '${run',
  '${secret:a',
  '%24%7brun%3a',
  '"${run.unix+a',
  '"${run.unix:numbe ',
  ' ',
  `\${run.x}`,
])
  test(`1 MiB of ${JSON.stringify(piece)} is scanned, and stays as it is`, () => {
    const callback = toCallback(piece.repeat(2 ** 20 / piece.length));
    assert.deepEqual([...findLiteralPlaceholders({ callback })], []);
    assert.equal(expandCallback(callback, 'all', FACTS).body, callback.body);
  });
