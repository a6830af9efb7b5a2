import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { extractRawJson, findExcessiveNesting, findJsonSpan } from '../../../src/lib/text/json-span.ts';
import { anyCharacter } from '../../support/any-character.ts';
import { countCharacterReads } from '../../support/count-character-reads.ts';
import { randomizedTest } from '../../support/randomized.ts';

/** Generators of unusual JSON: whitespace anywhere, escapes in keys, duplicate keys and odd numbers. */
const whitespace = fc.string({ unit: fc.constantFrom(' ', '\n', '\r', '\t'), maxLength: 2 });
const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Generates a quoted string in which some characters are escaped. */
const stringText = (content: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc.tuple(content, fc.nat()).map(([text, escapes]) => {
    const written = text.split('').map((character, index) => {
      const must = JSON.stringify(character).length > 3;
      return must || (escapes >> (index % 30)) % 2 === 1 ? escaped(character) : character;
    });
    return `"${written.join('')}"`;
  });

// No key contains a backslash. Once V8 (13.6, for example) has parsed a key that is a single backslash, it misparses
// {"a":1,"\\u0061":2} at the same position. xcron's own keys have no backslash and are unaffected.
const key = stringText(fc.constantFrom('callback', 'body', 'a', '', '__proto__', '"', 'bod\u0000y', 'constructor'));
const scalar = fc.oneof(
  fc.constantFrom(
    'null',
    'true',
    'false',
    '0',
    '-0',
    '1.0',
    '1e999',
    '289057701458138645',
    '-12.50E+3',
    '""',
    '"\\\\"',
  ),
  stringText(fc.string({ unit: anyCharacter, maxLength: 8 })),
  fc.constantFrom('"}"', '"]\\""', '"\\\\\\"{"', '"\\ud800"'),
);

const { document, object } = fc.letrec<{ document: string; object: string; array: string }>((tie) => ({
  document: fc.oneof({ depthSize: 'small', withCrossShrink: true }, scalar, tie('object'), tie('array')),
  object: fc
    .array(fc.tuple(whitespace, key, whitespace, whitespace, tie('document'), whitespace), { maxLength: 5 })
    .map((members) => `{${members.map(([a, k, b, c, v, d]) => `${a}${k}${b}:${c}${v}${d}`).join(',')}}`),
  array: fc
    .array(fc.tuple(whitespace, tie('document'), whitespace), { maxLength: 4 })
    .map((items) => `[${items.map((item) => item.join('')).join(',')}]`),
}));

const text = fc.tuple(whitespace, document, whitespace).map((parts) => parts.join(''));
const path = fc.array(fc.constantFrom('callback', 'body', 'a', '', '__proto__', '"', 'constructor'), {
  maxLength: 3,
});

/** Returns the value that JSON.parse yields at this path, ignoring inherited members. */
function parsedAt(source: string, keys: readonly string[]): { readonly found: boolean; readonly value?: unknown } {
  let value: unknown = JSON.parse(source);
  for (const one of keys) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return { found: false };
    const member = Object.getOwnPropertyDescriptor(value, one);
    if (member === undefined) return { found: false };
    value = member.value;
  }
  return { found: true, value };
}

randomizedTest(
  'the raw JSON at a path has no surrounding whitespace and parses to the value that JSON.parse yields',
  async () => {
    let cuts = 0;
    await fc.assert(
      fc.property(fc.oneof(text, object, object), path, (source, keys) => {
        const expected = parsedAt(source, keys);
        const span = findJsonSpan(source, keys);
        if (span === null || keys.length === 0) return assert.equal(expected.found, keys.length === 0);
        const cut = source.slice(span.start, span.end);
        assert.equal(cut, extractRawJson(source, keys));
        assert.equal(cut, cut.trim());
        assert.deepEqual(JSON.parse(cut), expected.value);
        cuts += 1;
      }),
    );
    assert.ok(cuts > 0, `only ${cuts} documents had the path`);
  },
);

randomizedTest('callback.body is extracted verbatim from any document', async () => {
  await fc.assert(
    fc.property(text, fc.array(fc.tuple(key, text), { maxLength: 4 }), whitespace, (body, others, space) => {
      const members = others.map(([name, value]) => `${name}:${value},`).join('');
      const source = `{${members}${space}"c\\u0061llback"${space}:{"body":1,${members}"body"${space}:${body}${space}}${space}}`;
      const trimmed = body.replace(/^[ \n\r\t]+|[ \n\r\t]+$/g, '');
      assert.equal(extractRawJson(source, ['callback', 'body']), trimmed);
    }),
  );
});

test('the raw JSON scanner handles deep nesting without recursion, and duplicate keys in linear time', () => {
  const depth = 100_000;
  const deep = `{"callback":{"body":${'['.repeat(depth)}${']'.repeat(depth)}}}`;
  assert.equal(extractRawJson(deep, ['callback', 'body'])?.length, depth * 2);
  assert.equal(findExcessiveNesting(deep, 256), deep.indexOf('[') + 254);
  const equal = `{"callback":{${'"body":1,'.repeat(30_000)}"body":2}}`;
  const slashes = `"${'\\\\'.repeat(100_000)}"`;
  for (const [text, body] of [
    [equal, '2'],
    [`{"callback":{"body":${slashes}}}`, slashes],
  ] as const) {
    const reads = countCharacterReads(() => assert.equal(extractRawJson(text, ['callback', 'body']), body));
    assert.ok(reads > 0 && reads <= 4 * text.length, `${reads} reads of ${text.length} characters`);
  }
});

randomizedTest('the nesting check ignores brackets inside strings', async () => {
  await fc.assert(
    fc.property(document, fc.integer({ min: 0, max: 6 }), (source, depthMax) => {
      const depthOf = (value: unknown): number =>
        typeof value !== 'object' || value === null
          ? 0
          : 1 + Math.max(0, ...Object.values(value).map((inner) => depthOf(inner)));
      // JSON.parse keeps only the last of duplicate keys, but the nesting check also counts the earlier ones.
      if (depthOf(JSON.parse(source)) > depthMax) assert.notEqual(findExcessiveNesting(source, depthMax), null);
      else if (!source.includes('{')) assert.equal(findExcessiveNesting(source, depthMax), null);
    }),
  );
});
