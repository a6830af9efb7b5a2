import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { type ExposedSecrets, redactSecrets } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import { countCharacterReads } from '../../../../support/count-character-reads.ts';
import { randomizedTest } from '../../../../support/randomized.ts';
import { isThorough } from '../../../../support/thorough.ts';

const REFERENCE = '$' + '{secret:token}';
const SECRET = 'q/7+Zk"9=<v&\'x %2f\\u0041 end';
const redact = (text: string, secret = SECRET): string => redactSecrets(text, new Map([['token', [secret]]]));

const escapeEach = (pattern: RegExp, encode: (code: string) => string) => (text: string) =>
  text.replace(pattern, (found) => encode(found.charCodeAt(0).toString(16)));

/** The ways in which servers escape a text inside another. */
const ENCODERS: Readonly<Record<string, (text: string) => string>> = {
  'plain text': (text) => text,
  JSON: (text) => JSON.stringify(text).slice(1, -1),
  'JSON of PHP': (text) => JSON.stringify(text).slice(1, -1).replaceAll('/', '\\/'),
  'JSON of PHP with JSON_HEX_*': (text) =>
    escapeEach(/[<>&'/+=]/g, (code) => `\\u${code.toUpperCase().padStart(4, '0')}`)(JSON.stringify(text).slice(1, -1)),
  'JSON of Go': (text) =>
    escapeEach(/[<>&]/g, (code) => `\\u${code.padStart(4, '0')}`)(JSON.stringify(text).slice(1, -1)),
  'HTML of PHP': (text) =>
    text.replaceAll('&', '&amp;').replaceAll('"', '&quot;').replaceAll("'", '&#039;').replaceAll('<', '&lt;'),
  'HTML of Python': (text) =>
    text.replaceAll('&', '&amp;').replaceAll('"', '&quot;').replaceAll("'", '&#x27;').replaceAll('<', '&lt;'),
  'HTML, each character': escapeEach(/[^a-z\d]/gi, (code) => `&#x${code.toUpperCase()};`),
  'a URL': encodeURIComponent,
  'a URL in lower case': escapeEach(/[^a-z\d]/gi, (code) => `%${code.padStart(2, '0')}`),
  'a form': (text) => new URLSearchParams([['', text]]).toString().slice(1),
  'a script': escapeEach(/[^a-z\d]/gi, (code) => `\\x${code.padStart(2, '0')}`),
};

describe('secret redaction', () => {
  for (const [name, encode] of Object.entries(ENCODERS)) {
    test(`a secret is redacted when encoded as ${name}, also nested in any other encoding`, () => {
      assert.equal(redact(`{"was":"${encode(SECRET)}","is":1}`), `{"was":"${REFERENCE}","is":1}`);
      for (const [outer, wrap] of Object.entries(ENCODERS))
        assert.equal(redact(`was ${wrap(encode(SECRET))}.`), `was ${REFERENCE}.`, outer);
    });
  }

  test('a partial secret is redacted wherever the text is truncated', () => {
    for (const [name, encode] of Object.entries(ENCODERS)) {
      const encoded = encode(SECRET);
      // A prefix of fewer than four characters may match by chance, and is kept.
      for (let chars = encode(SECRET.slice(0, 4)).length; chars < encoded.length; chars += 1)
        assert.equal(redact(`was ${encoded.slice(0, chars)}`), 'was ', `${name}, ${chars} characters`);
    }
  });

  test('repeated, adjacent and nested secrets are all redacted', () => {
    const exposed: ExposedSecrets = new Map([
      ['short', ['abab']],
      ['long', ['xababy', 'whsec_a2V5']],
    ]);
    const short = '$' + '{secret:short}';
    const long = '$' + '{secret:long}';
    assert.equal(redactSecrets('abab abababab, xababy!', exposed), `${short} ${short}, ${long}!`);
    assert.equal(redactSecrets('a2V5 and whsec_a2V5.', exposed), `${long} and ${long}.`);
  });

  test('redaction leaves a text without secrets unchanged', () => {
    for (const text of [
      '',
      '100 %',
      'a\\',
      '&amp; &',
      '%2',
      '{"path":"C:\\\\new","more":"caf\\u00e9 %zz &#99999999;"}',
    ])
      assert.equal(redact(text), text);
  });
});

randomizedTest('any secret is redacted in any encoding and any surrounding text', async () => {
  const visible = fc.string({ unit: fc.integer({ min: 0x21, max: 0x7e }).map((code) => String.fromCharCode(code)) });
  const encoders = fc.constantFrom(...Object.values(ENCODERS));
  await fc.assert(
    fc.property(visible, visible, visible, encoders, (before, middle, after, encode) => {
      const secret = `S3cr${middle}eT`;
      const text = redact(`${before} ${encode(secret)} ${after}`, secret);
      assert.ok(text.includes(REFERENCE) && !text.includes('S3cr'), text);
    }),
    { numRuns: isThorough ? 50_000 : 500 },
  );
});

test('redaction takes linear time in the length of the text, even for worst-case secrets', () => {
  for (const [secret, unit] of [
    [`${'a'.repeat(8_000)}b`, 'a'],
    ['ab'.repeat(2_000), 'ab'],
    [`${'/'.repeat(500)}x`, '%2f'],
    [`${'%'.repeat(500)}x`, '%25'],
    ['\\'.repeat(500), '\\'],
  ] as const) {
    const work = [1, 4].map((times) => {
      const text = unit.repeat((times * 10_000) / unit.length);
      return countCharacterReads(() => redact(text, secret));
    });
    const [small = 0, large = 0] = work;
    assert.ok(small > 0 && large <= 4.2 * small && large <= 600_000, `${unit}: ${work.join(' and ')}`);
  }
});
