import assert from 'node:assert/strict';
import { test } from 'node:test';
import { normalizeUrl, parseCallbackUrl } from '../../../src/tasks/callbacks/normalize-url.ts';

const URL = 'https://example.com/hook';
const refusalOf = (text: string): string => {
  const typed = normalizeUrl(text);
  return typed.ok ? `read as ${typed.value}` : typed.error;
};

test('URL normalization trims pasted whitespace, invisible characters and quotation marks', () => {
  const invisible = [
    ' ',
    '\t',
    '\r\n',
    '\xa0',
    '\u3000',
    '\u200b',
    '\ufeff',
    '\xad',
    '\u200e',
    '\u202c',
    '\u2069',
    '\u2060',
  ];
  const marks = ['”', '“', '’', '‘', '„', '»', '«', '›', '" ', ' ”\n', '\u200b”\u200b'];
  for (const around of [...invisible, ...marks]) {
    assert.deepEqual(normalizeUrl(URL + around), { ok: true, value: URL }, JSON.stringify(around));
    if (around.includes('"')) continue;
    assert.deepEqual(normalizeUrl(around + URL + around), { ok: true, value: URL }, JSON.stringify(around));
  }
  for (const quoted of [`"${URL}"`, `“${URL}”`, `${URL}"`, `<${URL}>`])
    assert.deepEqual(normalizeUrl(quoted), { ok: true, value: URL });
});

test('an invisible or typographic character inside a URL is rejected and named in the error', () => {
  const within: readonly (readonly [character: string, named: RegExp])[] = [
    [' ', /is a space: remove it, or write %20 /],
    ['\n', /U\+000A, a tab or a line break/],
    ['\t', /U\+0009, a tab or a line break/],
    ['\u0000', /U\+0000, an invisible character/],
    ['\xa0', /U\+00A0, which looks like a space/],
    ['\u202f', /U\+202F, which looks like a space/],
    ['\u3000', /U\+3000, which looks like a space/],
    ['\u200b', /U\+200B, an invisible character: remove it, or write %E2%80%8B if/],
    ['\u200c', /U\+200C, an invisible character/],
    ['\xad', /U\+00AD, an invisible character/],
    ['\ufeff', /U\+FEFF, an invisible character/],
    ['\u200f', /U\+200F, an invisible character/],
    ['\u2066', /U\+2066, an invisible character/],
    ['\u2028', /U\+2028, an invisible character/],
    ['\u3164', /U\+3164, an invisible character/],
    ['\u{e0061}', /U\+E0061, an invisible character/],
    ['”', /U\+201D, a typographic quotation mark/],
    ['«', /U\+00AB, a typographic quotation mark/],
    ['…', /U\+2026, an ellipsis .*: copy the whole URL, which a viewer reads masked/],
  ];
  for (const [character, named] of within) {
    for (const url of [
      `https://example.com/re${character}port`,
      `https://exa${character}mple.com/`,
      `${URL}?a=1${character}2`,
    ])
      assert.match(refusalOf(url), named, JSON.stringify(url));
  }
  assert.match(refusalOf(' https://example.com/re\u200bport'), /^character 23 of the URL is U\+200B/);
  // A link that was truncated for display would be called without its end.
  assert.match(refusalOf(`${URL}/T01…`), /U\+2026/);
});

test('a URL with a duplicated scheme is rejected', () => {
  const twice = [
    'http://http://a.example/x',
    'https://https:/a.example/x',
    'https://https//a.example/x',
    'HTTPS://Http://a',
  ];
  twice.push('http:http://a/', 'http://https:a.example/', 'http://https:', 'https://a.examplehttps://a.example/x');
  twice.push('http://xcron://billing/close', 'xcron://http://a.example/', 'http:\\\\http:\\\\a');
  for (const url of twice) assert.match(refusalOf(url), /two schemes/, url);
});

test('secret references are accepted in a URL’s path and query, even percent-encoded, but not in its host', () => {
  const named = `${URL}/\${secret:a}?token=\${secret:billing.key-2}`;
  for (const typed of [
    named,
    `${URL}/$%7Bsecret:a%7D?token=$%7bSecret:billing.key-2%7d`,
    `${URL}/%24%7Bsecret%3Aa%7D?token=%24%7Bsecret%3Abilling.key-2%7D`,
  ])
    assert.deepEqual(normalizeUrl(typed), { ok: true, value: named });
  for (const url of [
    `\${secret:hook}`,
    `\${secret:hook}/x`,
    `https://\${secret:host}/x`,
    `https://chat.\${secret:name}.example/x`,
    `https://a.example:\${secret:port}`,
    `https://\${secret:user}@a.example/x`,
  ])
    assert.match(refusalOf(url), /in the path and query of a URL/, url);
  assert.ok(normalizeUrl(`${URL}?q=secret:x`).ok);
});

test('a secret reference is recognized whichever of its characters are percent-encoded', () => {
  for (const dollar of ['$', '%24'])
    for (const open of ['{', '%7B'])
      for (const colon of [':', '%3A'])
        for (const close of ['}', '%7D']) {
          const typed = `${dollar}${open}Secret${colon}a${close}`;
          assert.deepEqual(normalizeUrl(`${URL}/${typed}`), { ok: true, value: `${URL}/\${secret:a}` }, typed);
          assert.match(refusalOf(`https://${typed}/x`), /in the path and query of a URL/, typed);
        }
});

test('URL normalization leaves unusual but valid URLs unchanged', () => {
  const valid = [
    URL,
    'http://http/hook',
    'http://https:8080//hook',
    'http://httpbin.example/anything',
    'https://web.example/save/https://example.com/',
    'https://example.com/?next=https://example.com/&q="a"',
    "https://example.com/it's,fine;(really)",
    'http://[fe80::1]:80//x',
    'http://http:pw@a.example/',
    'https://example.com/%E2%80%8B%20',
    'xcron://billing/close',
    'https://bücher.example/käufe/straße',
    'https://example.com/отчёт/ежедневный',
    'https://example.com/l’été/Köln–Aachen',
    'https://example.com/tv?size=55"',
    'https://example.com/報告/日次「朝」',
    'https://example.com/می\u200cخواهم',
    'https://example.com/क्\u200dष',
    'https://example.com/❤️/👩‍💻/👩🏽‍💻/🏳️‍🌈',
    'https://example.com/葛\u{e0100}',
    '',
  ];
  for (const url of valid) assert.deepEqual(normalizeUrl(url), { ok: true, value: url }, url);
});

test('a task’s existing URL is not normalized again, but is still validated', () => {
  const checks = { validateUrl: (url: string) => (url.startsWith('http') ? null : 'not HTTP') };
  const old = 'http://a.example/re\u200bport ';
  assert.deepEqual(parseCallbackUrl(old, checks, old), { ok: true, value: old });
  assert.ok(!parseCallbackUrl(old, checks, 'http://a.example/').ok);
  assert.deepEqual(parseCallbackUrl('ftp://a/', checks, 'ftp://a/'), { ok: false, error: 'not HTTP' });
});

test('URL normalization takes linear time on long input', () => {
  // With quadratic complexity, this test would time out.
  for (const one of [' ', '”', '"', 'a:', ':/', '\u200d', '❤\u200d', 'http:', '/'])
    for (const text of [one.repeat(200_000), `http://${one.repeat(200_000)}x`, `x${one.repeat(200_000)}@`]) {
      const read = normalizeUrl(text);
      assert.ok(!read.ok || read.value.length <= text.length);
    }
});
