import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { ok } from '../../../../../src/lib/base/result.ts';
import {
  extractVisibleText,
  HTML_SOURCE_BYTES_MAX,
  SUCCESS_HTML_SOURCE_BYTES_MAX,
} from '../../../../../src/node/delivery/http/responses/html-text.ts';
import { formatSecretReference } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';
import { startHttpTarget } from '../test-servers.ts';

const REFERENCE = formatSecretReference('token');
const STYLE = `<style>${'p > a { color: red }\n'.repeat(150)}</style>`;

interface Page {
  readonly status?: number;
  readonly type?: string;
  readonly secret?: string;
}

/** Returns the excerpt of a page, which must be the same with and without compression. */
async function readExcerpt(t: TestContext, source: string, page: Page = {}): Promise<string | null> {
  const { status = 500, type = 'Text/HTML; charset=UTF-8', secret = 'unused' } = page;
  const target = await startHttpTarget(t, ({ url }, response) => {
    response.setHeader('content-type', type);
    if (url === '/gzip') response.writeHead(status, { 'content-encoding': 'gzip' }).end(gzipSync(source));
    else response.writeHead(status).end(source);
  });
  const sender = createTestSender(t, { secrets: { read: () => ok([secret]) } });
  const read = async (path: string): Promise<string | null> => {
    const request = createCallbackRequest(new URL(path, target.url).href, { headers: { 'x-token': REFERENCE } });
    const outcome = await sendAndWait(sender, request);
    assert.ok(outcome.kind === 'response' && outcome.status === status, JSON.stringify(outcome));
    return outcome.excerpt;
  };
  const excerpt = await read('/plain');
  assert.equal(await read('/gzip'), excerpt);
  return excerpt;
}

test('an HTML response is stored as its visible text, after a success too', async (t) => {
  const source = `<!DOCTYPE html><html><head><title>Error</title>${STYLE}</head>\n<body><h1>No <b>database</b></h1>`;
  for (const status of [200, 500]) assert.equal(await readExcerpt(t, source, { status }), 'Error\nNo database');
  assert.match((await readExcerpt(t, source, { type: 'text/plain' })) ?? '', /^<!DOCTYPE html>.*\[…\].*<\/h1>$/s);
  assert.equal(await readExcerpt(t, `${STYLE}<div id="app"></div>`), null);
});

test('the visible text has the limits of any excerpt', async (t) => {
  const source = `${STYLE}<p>${'é'.repeat(5_000)}`;
  assert.equal(await readExcerpt(t, source), `${'é'.repeat(203)}\n[…]\n${'é'.repeat(305)}`);
  assert.equal(await readExcerpt(t, source, { status: 200 }), 'é'.repeat(100));
  assert.equal(await readExcerpt(t, `early${' '.repeat(5_000_000)}late`, { status: 200 }), 'early');
});

test('only an error page is searched beyond its first 4 KiB', async (t) => {
  for (const filler of [STYLE.repeat(2), STYLE.repeat(20), '<div></div>'.repeat(5_000), ' '.repeat(4_096)]) {
    const source = `<title>Shop</title>${filler}<p>Bad: open<sesame>now.`;
    const read = (status: number) => readExcerpt(t, source, { status, secret: 'open<sesame>now' });
    for (const status of [200, 299]) assert.equal(await read(status), 'Shop');
    for (const status of [300, 403, 500]) assert.equal(await read(status), `Shop\nBad: ${REFERENCE}.`);
  }
});

test('markup is removed, and text that only resembles it stays', () => {
  const cases: readonly (readonly [string, string])[] = [
    ['a<!-- <p>b</p> -->c', 'ac'],
    ['a<SCRIPT type="x">if (1 < 2) "</p></scripts>"</Script >b', 'ab'],
    ['<styled-box>a</styled-box>', 'a'],
    [`<a title="1 > 0" alt = '>' href=it's>a</a>`, 'a'],
    ['<table><tr><th>a</th><td>b</td></tr><tr><td>c', 'a b\nc'],
    ['1 < 2 & 3 <= 4', '1 < 2 & 3 <= 4'],
    ['feed 1: ok\r\n\r\n  feed 2:\t ok\n', 'feed 1: ok\nfeed 2: ok'],
    [
      '&lt;b&gt; &amp;lt; it&#8217;s&nbsp;&#X1f600; &rsaquo; &unknown; &valueOf;',
      '<b> &lt; it’s 😀 › &unknown; &valueOf;',
    ],
    ['&#xD800;&#0;&#9999999;&#065;', '\ufffd\ufffd\ufffdA'],
    ...['<', '</', '<p', '<p class="b', '<!-- b', '<style', '<style>b'].map((cut) => [`a${cut}`, 'a'] as const),
  ];
  for (const [source, text] of cases) assert.equal(extractVisibleText(source, null, 1_024), text, source);
});

test('markup that is never closed is scanned once', () => {
  // At this size, a quadratic scan would take hours.
  for (const piece of ['<a ', '<!--', '<script>', '<style></style ', '<a b="', '<a b=   ', '<!'])
    assert.equal(extractVisibleText(`a${piece.repeat(300_000)}`, null, 1_024), 'a', piece);
});

test('a secret is redacted from HTML before and after it is decoded', async (t) => {
  const cases: readonly (readonly [string, string])[] = [
    ['open<sesame>now', 'open<sesame>now'],
    ['open<sesame>now', 'open&lt;sesame&gt;now'],
    ['open&amp;  sesame', 'open&amp;  sesame'],
    ['open-sesame', '<b>open</b>-<wbr>ses<!-- -->&#97;me'],
  ];
  for (const [secret, shown] of cases)
    for (const status of [200, 403])
      assert.equal(await readExcerpt(t, `${STYLE}<p>Bad: ${shown}.`, { secret, status }), `Bad: ${REFERENCE}.`, shown);
});

test('a limit that cuts a secret leaves no part of it', async (t) => {
  const secret = 'open-sesame-now';
  for (const [status, sourceBytesMax, bytesMax] of [
    [200, SUCCESS_HTML_SOURCE_BYTES_MAX, 200],
    [500, HTML_SOURCE_BYTES_MAX, 1_024],
  ] as const) {
    for (const start of ['open-ses', 'open<i>-ses<', 'open<i>-ses&#9']) {
      const source = `Bad: ${start}`.padStart(sourceBytesMax);
      assert.equal(
        (await readExcerpt(t, `${source}ame-now`, { secret, status }))?.replace(/\s/g, ''),
        status === 200 ? 'Bad:' : 'Bad:[…]',
        start,
      );
    }
    const excerpt = await readExcerpt(t, `${'x'.repeat(bytesMax - 8)}open<i>-sesame-now`, { secret, status });
    assert.match(excerpt ?? '', status === 200 ? /^x+(\$\{secret)?$/ : /^x+\n\[…\]\nx+\$\{secret:token\}$/);
  }
});

test('the scan ends once it has enough text, which white space and markup do not count towards', () => {
  // Only the part of the source that is redacted can make this secret appear as its reference.
  const exposed = new Map([['token', ['x'.repeat(300)]]]);
  assert.equal(extractVisibleText(`a ${'x'.repeat(300)} b`, exposed, 1_024), `a ${REFERENCE} b`);
  assert.equal(extractVisibleText(`a ${'x'.repeat(300)} b`, exposed, 200), 'a');
  assert.equal(extractVisibleText(`${'<p>&nbsp; \n'.repeat(500)}${'&lt;'.repeat(500)}`, null, 200), '<'.repeat(200));
});

test('wherever the scan ends, it leaves no part of a secret and no half of a character', async (t) => {
  const secret = 'open<sesame>now-or-never';
  const exposed = new Map([['token', [secret]]]);
  for (const shown of [secret, 'open&lt;sesame&gt;now-or-never', encodeURIComponent(secret)])
    for (let bytesMax = 1; bytesMax < 100; bytesMax += 1)
      assert.doesNotMatch(extractVisibleText(`${'.'.repeat(58)}${shown}`, exposed, bytesMax) ?? '', /open|ses|now/);
  const long = new Map([['token', ['x'.repeat(127)]]]);
  assert.equal(extractVisibleText(`${'x'.repeat(127)}😀😀`, long, 100), `${REFERENCE}😀`);
  const split = `${'x'.repeat(190)}<b>open</b>-<b>sesame</b>-<b>now</b>`;
  assert.equal(await readExcerpt(t, split, { secret: 'open-sesame-now', status: 200 }), 'x'.repeat(190));
});
