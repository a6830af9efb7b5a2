import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { createMaskedNode } from '../../../../../src/api/http/auth/masked-node.ts';
import { ok } from '../../../../../src/lib/base/result.ts';
import type { SchedulerNode } from '../../../../../src/node/api.ts';
import type { OpaqueReader } from '../../../../../src/node/service/reads/dispatcher.ts';
import { formatSecretReference } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import type { SuccessRule } from '../../../../../src/tasks/fields/success-rule-field.ts';
import { NOTIFICATION_TAG } from '../../../../../src/tasks/notifications/notification-tag.ts';
import { randomizedTest } from '../../../../support/randomized.ts';
import { isThorough } from '../../../../support/thorough.ts';
import { GroupScenario } from '../../../../tasks/notifications/group-scenario.ts';
import { draft, responseOutcome, Scenario } from '../../../../tasks/scenario.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';
import { startHttpTarget } from '../test-servers.ts';

interface Page {
  readonly body: string | Buffer;
  readonly status?: number;
  readonly rule?: SuccessRule;
  readonly headers?: Readonly<Record<string, string | string[]>>;
  readonly isCompressed?: boolean;
  readonly secret?: string;
}

/** Returns a function that serves a page, and returns its excerpt. */
async function openReader(t: TestContext): Promise<(page: Page) => Promise<string>> {
  let current: Page = { body: '' };
  const target = await startHttpTarget(t, (_, response) => {
    const { body, rule, status = rule ? 200 : 500, headers, isCompressed } = current;
    response.writeHead(status, { ...headers, ...(isCompressed && { 'content-encoding': 'gzip' }) });
    const bytes = isCompressed ? gzipSync(body) : Buffer.from(body);
    for (let at = 0; at < bytes.length; at += 1_500) response.write(bytes.subarray(at, at + 1_500));
    response.end();
  });
  const sender = createTestSender(t, { secrets: { read: () => ok([current.secret ?? '']) } });
  return async (page) => {
    current = page;
    const reference = formatSecretReference('key');
    // A header cannot hold a line break.
    const isInQuery = page.secret?.includes('\n');
    const headers = page.secret && !isInQuery ? { 'x-token': reference } : {};
    const request = createCallbackRequest(isInQuery ? `${target.url}?token=${reference}` : target.url, {
      headers,
      timeoutMs: 300_000,
      ...(page.rule && { successIf: page.rule }),
    });
    const outcome = await sendAndWait(sender, request);
    assert.ok(outcome.kind === 'response', JSON.stringify(outcome));
    const excerpt = outcome.excerpt ?? '';
    assert.ok(Buffer.byteLength(excerpt) <= 1_024 && excerpt.isWellFormed(), excerpt);
    return excerpt;
  };
}

function alertOf(excerpt: string, { rule }: Page, url = 'https://shop.example/'): string {
  const given = new GroupScenario();
  const callback = { ...draft().callback, url };
  const onFailure = { url: 'mailto:ops@example.com' };
  const id = given.start({ name: 'sync', schedule: '* * * * *', delivery: 'at_most_once', callback, onFailure });
  const response = { excerpt, ...(rule && ({ status: 200, verdict: 'mismatch' } as const)) };
  given.commit(given.decideEnd(id, { ...responseOutcome(400), ...response }));
  return given.bodies[0].text;
}

/** Returns what a viewer sees of an attempt to notify the node's own URL. */
async function readMasked(excerpt: string, url: string): Promise<string> {
  const { task } = new Scenario().create({ callback: { ...draft().callback, url } });
  const alert = { ...task, definition: { ...task.definition, tags: [NOTIFICATION_TAG] } };
  const run = { executionId: 'e', attempts: [{ version: task.version, excerpt }] };
  const read = async (name: string) => ok(name === 'taskSummary' ? alert : run);
  const node = createMaskedNode({ read } as unknown as SchedulerNode, 'alerts') as OpaqueReader;
  return JSON.stringify(await node.read('execution', {}, { consistency: 'stale' }));
}

const HTML = { 'content-type': 'text/html' };
const rule = { contains: ['finished'] };
const ERROR = `Fatal error: Uncaught RuntimeException: no price in /var/www/html/import.php:7
Stack trace:
#0 /var/www/html/import.php(12): Importer->run()
#1 {main}
thrown in /var/www/html/import.php on line 7`;
const printLog = (lines: number): string =>
  Array.from({ length: lines }, (_, at) => `Imported product ${at}\n`).join('');

test('the excerpt and the alert have the beginning of a page, a mark and the final error', async (t) => {
  const read = await openReader(t);
  for (const kind of [{}, { rule }, { rule: { json: { code: 0 } } }])
    for (const lines of kind.rule ? [60, 600, 6_000] : [60, 600])
      for (const headers of [{}, HTML])
        for (const isCompressed of [false, true]) {
          const page = { ...kind, headers, isCompressed, body: printLog(lines) + ERROR };
          const excerpt = await read(page);
          for (const text of [excerpt, alertOf(excerpt, page)])
            assert.match(text, /Imported product 0\s.*\[…\].*Fatal error.*line 7/s);
        }
});

const printFrames = (depth: number, format: (at: number) => string): string =>
  Array.from({ length: depth }, (_, at) => `${format(at)}\n`).join('');
const printPhpFrames = (depth: number): string =>
  printFrames(depth, (at) => `#${at} /var/www/html/src/Importer.php(${at + 10}): App\\Importer->step()`);
const printPhpStack = (depth: number): string => ERROR.replace(/#0.*\n#1/, `${printPhpFrames(depth)}#${depth}`);
const NODE_FRAMES = [
  'Importer.step (/srv/my shop/importer.js:7:11)',
  'Array.map (<anonymous>)',
  'new Importer (file:///srv/shop/importer.js:3:5)',
  'Layer.handle [as handle_request] (/srv/shop/node_modules/express/lib/router/layer.js:95:5)',
  'async Promise.all (index 0)',
  'async file:///srv/shop/main.js:12:1',
];
/** Each has the message "no price", and about `depth` frames. */
const STACKS: Readonly<Record<string, (depth: number) => string>> = {
  PHP: printPhpStack,
  'PHP with html_errors': (depth) =>
    printPhpStack(depth).replaceAll('>', '&gt;').replace('Fatal error', '<br />\n<b>Fatal error</b>'),
  Java: (depth) =>
    'java.lang.IllegalStateException: no price\n' +
    printFrames(depth, (at) => `\tat com.example.shop.Importer.step(Importer.java:${at})${at % 2 ? ' ~[a.jar]' : ''}`),
  Tomcat: (depth) =>
    'java.lang.IllegalStateException: no price\n' +
    printFrames(depth, (at) => `\tcom.example.shop.Importer.step(${at % 4 ? 'Importer.java:7' : 'Native Method'})`),
  '.NET': (depth) =>
    'System.InvalidOperationException: no price\n' +
    printFrames(depth, (at) =>
      at % 3 === 1
        ? '--- End of stack trace from previous location ---'
        : `   at Shop.Importer.Step(Int32 id, String name) in C:\\My Shop\\Importer.cs:line ${at}`,
    ),
  Node: (depth) => `Error: no price\n${printFrames(depth, (at) => `    at ${NODE_FRAMES[at % NODE_FRAMES.length]}`)}`,
};

for (const [language, printStack] of Object.entries(STACKS))
  test(`a stack of ${language} does not displace its error`, async (t) => {
    const read = await openReader(t);
    for (const kind of [{}, { rule }, { headers: HTML }, { rule, headers: HTML }])
      for (const lines of [5, 20, 25, 40, 60])
        for (const [depth, newline] of [
          [10, '\n'],
          [10, '\r\n'],
          [600, '\n'],
        ] as const) {
          const body = (printLog(lines) + printStack(depth)).replaceAll('\n', newline);
          const excerpt = await read({ ...kind, body });
          assert.match(excerpt, /Imported product 0\s.*no price/s, JSON.stringify({ kind, lines, depth, excerpt }));
        }
  });

test('a stack keeps its first and last frame, and all of them if the excerpt has room', async (t) => {
  const read = await openReader(t);
  const frames = printPhpFrames(10);
  const fitting = `${'no price'.padEnd(1_023 - frames.length, '.')}\n${frames}`;
  assert.equal(await read({ body: fitting }), fitting);
  // The line that names the rule takes room too.
  for (const page of [{ body: `.${fitting}` }, { body: fitting, rule }])
    assert.match(await read(page), /no price\.+\n#0 .*\n\[…\]\n#9 .*\n$/);
});

/** An error that a library throws: its message, a frame of the library, and one of the application. */
const LIBRARY_ERRORS: Readonly<Record<string, readonly [string, string, string]>> = {
  Java: [
    'java.lang.NumberFormatException: no price',
    '\tat java.base/java.math.BigDecimal.parseExp(BigDecimal.java:586)',
    '\tat com.example.shop.Invoice.total(Invoice.java:88)',
  ],
  Node: [
    'Error: no price',
    '    at Parser.parse (/srv/shop/node_modules/pg-protocol/dist/parser.js:287:98)',
    '    at Object.<anonymous> (/srv/shop/invoice.js:88:5)',
  ],
  '.NET': [
    'System.FormatException: no price',
    '   at System.Number.ThrowOverflowOrFormatException(ParsingStatus status, TypeCode type)',
    '   at Shop.Invoice.Total() in /src/Shop/Invoice.cs:line 88',
  ],
  PHP: [
    'Fatal error: Uncaught PDOException: no price',
    '#1 /var/www/vendor/doctrine/dbal/src/Connection.php(1104): PDOStatement->execute()',
    '#2 /var/www/src/Invoice.php(88): Doctrine\\DBAL\\Connection->executeQuery()',
  ],
};

for (const [language, [message, library, application]] of Object.entries(LIBRARY_ERRORS))
  test(`a stack of ${language} that begins in a library keeps the frame of the application`, async (t) => {
    const read = await openReader(t);
    for (const before of ['', printLog(60), `import failed\n${printPhpFrames(40)}Caused by: `])
      for (const depth of [1, 3, 30]) {
        const frames = `${printFrames(depth, () => library)}${application}\n${printFrames(40, () => library)}`;
        const page = { body: `${before}${message}\n${frames}` };
        const excerpt = await read(page);
        assert.ok(excerpt.includes(application.trim()), excerpt);
        assert.match(alertOf(excerpt, page), /no price/);
      }
  });

test('a stack at the beginning fills the excerpt, because its library may be unknown', async (t) => {
  const read = await openReader(t);
  const [message, , application] = LIBRARY_ERRORS.Java;
  const printLibrary = (depth: number) => printFrames(depth, () => '\tat net.rare.money.Parser.read(Parser.java:7)');
  const secret = 'Parser.read(Parser.java:7)\n\tat com.example';
  const body = `${message}\n${printLibrary(15)}${application}\n${printLibrary(40)}`;
  assert.match(await read({ body }), /Invoice\.java:88.*\n\[…\]\n[^\n]+\n$/s);
  assert.doesNotMatch(await read({ body, secret }), /com\.example/);
});

test('a traceback of Python keeps both ends', async (t) => {
  const read = await openReader(t);
  const printLibrary = (depth: number) =>
    printFrames(
      depth,
      () => '  File "/usr/lib/python3/site-packages/flask/app.py", line 880, in run\n    return call()',
    );
  const frames = `${printLibrary(40)}  File "/srv/invoice.py", line 88, in total\n    parse()\n${printLibrary(4)}`;
  const excerpt = await read({ body: `Traceback (most recent call last):\n${frames}ValueError: no price` });
  assert.match(excerpt, /^Traceback.*\[…\].*invoice\.py", line 88.*no price$/s);
});

test('a forbidden text in an inner frame stays in the excerpt', async (t) => {
  const read = await openReader(t);
  assert.match(await read({ body: printPhpFrames(30), rule: { notContains: ['php(11)'] } }), /\n#1 .*php\(11\)/);
});

test('the alert has the error before a shortened stack', async (t) => {
  const read = await openReader(t);
  const page = { body: printLog(25) + printPhpStack(10), rule, headers: HTML };
  assert.match(alertOf(await read(page), page), /no price.*#0 .*\[…\] #10 \{main\}/);
});

test('stacks are shortened at both ends of a body that is too large to keep', async (t) => {
  const read = await openReader(t);
  for (const [language, printStack] of Object.entries(STACKS))
    for (const headers of [{}, HTML])
      for (const body of [printLog(6_000) + printStack(30), printLog(25) + printStack(3_000)])
        assert.match(await read({ body, rule, headers }), /no price/, language);
});

test('lines that only begin like frames are kept', async (t) => {
  const read = await openReader(t);
  for (const line of [
    'at least one product has no price',
    '  at 10:00:05',
    'at 10:00 the import failed (no price)',
    'at noon (10:00:05)',
    'at shop.example(eu) the price is missing',
    'at last it failed in import.js:7:11',
    '#12 failed: no price',
    '#12 order(5): no price',
  ]) {
    const ending = `\n${line}`.repeat(5);
    assert.ok((await read({ body: printLog(60) + ending })).endsWith(ending), line);
  }
});

test('an excerpt ends with the mark if the end of the body is unknown', async (t) => {
  const read = await openReader(t);
  for (const page of [{ body: printLog(6_000) }, { body: 'a[truncated]'.repeat(20), secret: 'unused' }])
    assert.match(await read(page), /^[^…]+\n\[…\]$/);
});

test('a forbidden text stays in the excerpt, wherever it is', async (t) => {
  const read = await openReader(t);
  for (const chars of [0, 127, 128, 5_000]) {
    const body = `${'失'.repeat(chars)}Fatal error: no price\n${printLog(600)}`;
    assert.match(await read({ body, rule: { notContains: ['Fatal error'] } }), /Fatal error: no price.*\[…\]$/s);
  }
});

test('the end of a page omits a script that began earlier', async (t) => {
  const read = await openReader(t);
  const body = `Shop<script>${'track();\n'.repeat(9_000)}</script>No price`;
  assert.match(await read({ body, rule, headers: HTML }), /\nShop\n\[…\]\nNo price$/);
});

test('a long script or comment after the error does not displace it', async (t) => {
  const read = await openReader(t);
  for (const hidden of [`<script>${'track();'.repeat(3_000)}</script>`, `<!--${'dump '.repeat(3_000)}-->`])
    assert.match(await read({ body: `${printLog(100)}No price${hidden}`, headers: HTML }), /\nNo price$/);
});

test('only a failed 400, 401 or 403 quotes the reason in WWW-Authenticate', async (t) => {
  const read = await openReader(t);
  const reason = 'error="invalid_token", error_description="expired"';
  const headers = { 'www-authenticate': ['Basic realm="a"', `Bearer realm="${'a'.repeat(900)}", ${reason}`] };
  const page = { status: 401, body: '', headers };
  for (const status of [400, 401, 403]) assert.equal(await read({ ...page, status }), `WWW-Authenticate: ${reason}`);
  assert.equal(await read({ ...page, status: 404 }), '');
  assert.equal(await read({ ...page, body: 'No' }), `WWW-Authenticate: ${reason}\nNo`);
  for (const other of [{ status: 500 }, { rule: { orStatus: [401] } }, { headers: { 'www-authenticate': 'Basic' } }])
    assert.equal(await read({ ...page, ...other }), '');
});

randomizedTest('any body yields a bounded excerpt, and no cut splits a character', async (t) => {
  const read = await openReader(t);
  const texts = fc.string({ unit: fc.constantFrom(...'aé失😀'), maxLength: 1_000, size: 'max' });
  await fc.assert(
    fc.property(texts, fc.uint8Array({ maxLength: 3_000, size: 'max' }), fc.nat(1_200), async (body, bytes, chars) => {
      assert.doesNotMatch(await read({ body, headers: { location: `/${'a'.repeat(chars)}` } }), /\ufffd/);
      await read({ body: Buffer.from(bytes) });
    }),
    { numRuns: 30 },
  );
});

const dots = (count: number): string => '.'.repeat(count);
/** Each page has a cut after about `at` characters of the text. */
const CUTS: Readonly<Record<string, (text: string, at: number) => Page>> = {
  start: (text, at) => ({ body: dots(406 - at) + text + dots(2_000) }),
  end: (text, at) => ({ body: dots(2_000) + text.padEnd(610 + at, '.') }),
  'start without an end': (text, at) => ({ body: dots(1_017 - at) + text + dots(70_000), isCompressed: true }),
  'read limit': (text, at) => ({ body: `<!--${dots(65_529 - at)}-->${text}.`, headers: HTML }),
  'last passage': (text, at) => ({ body: dots(70_000) + text.padEnd(4_096 + at), rule }),
  'last passage of HTML': (text, at) => ({ body: dots(70_000) + text.padEnd(4_096 + at), rule, headers: HTML }),
  'passage of a match': (text, at) => ({
    body: dots(200) + 'Fatal'.padEnd(3_968 - at) + text,
    rule: { notContains: ['Fatal'] },
    headers: HTML,
  }),
  challenge: (text, at) => ({
    body: 'No',
    status: 401,
    headers: { 'www-authenticate': `Bearer error=${dots(376 - at)}${text}` },
  }),
  'start before a shortened stack': (text, at) => ({
    body: `${dots(406 - at)}${text}${dots(2_000)}\n${printPhpFrames(30)}`,
  }),
  'start before a short end': (text, at) => ({
    body: `${dots(947 - at)}${text}${dots(2_000)}<script>${dots(70_000)}</script>.`,
    rule,
    headers: HTML,
  }),
  'start of an alert': (text, at) => ({ body: dots(200 - at) + text + dots(600) }),
  'end of an alert': (text, at) => ({ body: dots(500) + text.padEnd(300 + at, '.') }),
};
const toEntities = (text: string): string => text.replace(/\W/g, (one) => `&#${one.charCodeAt(0)};`);
const ENCODINGS = [String, encodeURIComponent, toEntities, (text: string) => text.replaceAll('/', '\\/')];

randomizedTest('no cut shows four characters of a secret in an excerpt, an alert or a masked run', async (t) => {
  const read = await openReader(t);
  // Only the secret has the letters Q and J.
  const secrets = fc.stringMatching(/^[QJ]{5}[/+=][QJ]{0,4}[/+=][QJ]{5}$/);
  for (const [cut, buildPage] of Object.entries(CUTS))
    await fc.assert(
      fc.property(secrets, fc.constantFrom(...ENCODINGS), async (secret, encode) => {
        const url = `https://shop.example/?token=${encodeURIComponent(secret)}`;
        for (let at = 0; at <= encode(secret).length; at += 1) {
          const page = buildPage(encode(secret), at);
          const stored = await read({ ...page, secret });
          // A literal token is stored, and masked only later.
          const literal = await read(page);
          for (const text of [stored, alertOf(literal, page, url), await readMasked(literal, url)])
            assert.doesNotMatch(text, /[QJ]{4}/, `${cut}, at ${at}: ${text}`);
        }
      }),
      { numRuns: isThorough ? 10 : 1 },
    );
});

test('a literal token with spaces is masked although an HTML page collapses them', async (t) => {
  const read = await openReader(t);
  const tokens = ['  ', '\t', '\r\n', ' \n '].map((spaces) => `QJQJQ${spaces}JJQQJ`);
  // Plain words are masked only as a whole.
  for (const token of [...tokens, 'open  sesame']) {
    const url = `https://shop.example/?q=${encodeURIComponent(token)}`;
    const page = { body: `<p>Invalid token ${token} in the query</p>`, headers: HTML };
    const literal = await read(page);
    for (const text of [alertOf(literal, page, url), await readMasked(literal, url)])
      assert.match(text, /Invalid token \* in the query/);
  }
});

randomizedTest('no shortened stack shows four characters of a secret, even of one that spans frames', async (t) => {
  const read = await openReader(t);
  const depth = 30;
  const frame = '#1 /var/www/html/src/Importer.php(10): step ';
  const threeWords = fc.array(fc.stringMatching(/^[QJ]{5,7}$/), { minLength: 3, maxLength: 3 });
  await fc.assert(
    fc.property(threeWords, fc.constantFrom('\n', '\r\n'), async (allWords, newline) => {
      // The secret begins in a kept frame or in a dropped one, and likewise ends in either.
      for (const lines of [1, 2, 3])
        for (const first of [0, 1, depth - lines - 1, depth - lines]) {
          const words = allWords.slice(0, lines);
          const secret = words.join(newline + frame);
          const url = `https://shop.example/?token=${encodeURIComponent(secret)}`;
          const body = Array.from({ length: depth }, (_, at) => frame + (words[at - first] ?? '.')).join(newline);
          for (const page of [{ body }, { body, headers: HTML }, { body: printLog(4_000) + body, rule }]) {
            const stored = await read({ ...page, secret });
            const literal = await read(page);
            assert.match(literal, /\n\[…\]\n#1 [^\n]*$/);
            for (const text of [stored, alertOf(literal, page, url), await readMasked(literal, url)])
              assert.doesNotMatch(text, /[QJ]{4}/, `${lines} lines from frame ${first}: ${text}`);
          }
        }
    }),
    { numRuns: isThorough ? 10 : 1 },
  );
});
