import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { maskAlertUrls } from '../../../../../src/api/http/auth/masked-alerts.ts';
import { ok } from '../../../../../src/lib/base/result.ts';
import type { SchedulerNode } from '../../../../../src/node/api.ts';
import type { OpaqueReader } from '../../../../../src/node/service/reads/dispatcher.ts';
import { formatSecretReference } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import type { SuccessRule } from '../../../../../src/tasks/fields/success-rule-field.ts';
import { NOTIFICATION_TAG } from '../../../../../src/tasks/notifications/notification-tag.ts';
import { randomizedTest } from '../../../../support/randomized.ts';
import { isThorough } from '../../../../support/thorough.ts';
import { GroupScenario } from '../../../../tasks/group-scenario.ts';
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
    const headers = page.secret ? { 'x-token': formatSecretReference('key') } : {};
    const request = createCallbackRequest(target.url, {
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
  const node = maskAlertUrls({ read } as unknown as SchedulerNode) as OpaqueReader;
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

test('only a failed 401 quotes the reason in WWW-Authenticate', async (t) => {
  const read = await openReader(t);
  const reason = 'error="invalid_token", error_description="expired"';
  const headers = { 'www-authenticate': ['Basic realm="a"', `Bearer realm="${'a'.repeat(900)}", ${reason}`] };
  const page = { status: 401, body: '', headers };
  assert.equal(await read(page), `WWW-Authenticate: ${reason}`);
  assert.equal(await read({ ...page, body: 'No' }), `WWW-Authenticate: ${reason}\nNo`);
  for (const other of [{ status: 500 }, { rule: { orStatus: [401] } }, { headers: { 'www-authenticate': 'Basic' } }])
    assert.equal(await read({ ...page, ...other }), '');
});

randomizedTest('any body yields a bounded excerpt, and no cut splits a character', async (t) => {
  const read = await openReader(t);
  const texts = fc.string({ unit: fc.constantFrom(...'aé失😀'), maxLength: 1_000, size: 'max' });
  await fc.assert(
    fc.asyncProperty(
      texts,
      fc.uint8Array({ maxLength: 3_000, size: 'max' }),
      fc.nat(1_200),
      async (body, bytes, chars) => {
        assert.doesNotMatch(await read({ body, headers: { location: `/${'a'.repeat(chars)}` } }), /\ufffd/);
        await read({ body: Buffer.from(bytes) });
      },
    ),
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
      fc.asyncProperty(secrets, fc.constantFrom(...ENCODINGS), async (secret, encode) => {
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
