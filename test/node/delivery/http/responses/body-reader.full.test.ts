import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { brotliCompressSync, deflateSync, gzipSync, zstdCompressSync } from 'node:zlib';
import * as fc from 'fast-check';
import { systemClock } from '../../../../../src/lib/base/clock.ts';
import { ok } from '../../../../../src/lib/base/result.ts';
import { RESULT_BYTES_MAX } from '../../../../../src/lib/text/run-result.ts';
import {
  BodyReader,
  BYTES_PER_MIB,
  type ResponseBody,
  type ResponseHeaders,
} from '../../../../../src/node/delivery/http/responses/body-reader.ts';
import { CheckQueue } from '../../../../../src/node/delivery/http/responses/check-queue.ts';
import { buildFailureExcerpt } from '../../../../../src/node/delivery/http/responses/failure-excerpt.ts';
import { type ExposedSecrets, formatSecretReference } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import type { SuccessRule } from '../../../../../src/tasks/fields/success-rule-field.ts';
import { randomizedTest } from '../../../../support/randomized.ts';
import { GroupScenario } from '../../../../tasks/notifications/group-scenario.ts';
import { draft, responseOutcome } from '../../../../tasks/scenario.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';
import { startHttpTarget } from '../test-servers.ts';

const checks = new CheckQueue(systemClock);
const NO_ERROR: SuccessRule = { notContains: ['Fatal error'] };
const SECRET = 'hunter2-token';
const REFERENCE = formatSecretReference('key');

function createReader(rule: SuccessRule | null, headers: ResponseHeaders, exposed: ExposedSecrets | null): BodyReader {
  return new BodyReader({
    origin: 'http://app.test',
    headers,
    hasSuccessStatus: true,
    isResult: true,
    rule,
    exposed,
    checks,
    readBytesMax: 64 * BYTES_PER_MIB,
  });
}

async function read(rule: SuccessRule | null, headers: ResponseHeaders, ...chunks: Buffer[]): Promise<ResponseBody> {
  const reader = createReader(rule, headers, null);
  for (const chunk of chunks) reader.append(chunk);
  return await reader.finish(true);
}

async function receive(
  t: TestContext,
  status: number,
  contentType: string,
  chunks: Iterable<Buffer>,
  successIf = NO_ERROR,
  headers: ResponseHeaders = {},
) {
  const target = await startHttpTarget(t, (_, response) => {
    Readable.from(chunks).pipe(response.writeHead(status, { 'content-type': contentType, ...headers }));
  });
  const sender = createTestSender(t, { secrets: { read: () => ok([SECRET]) } });
  const request = createCallbackRequest(target.url, {
    headers: { 'x-token': REFERENCE },
    successIf,
    timeoutMs: 300_000,
  });
  const outcome = await sendAndWait(sender, request);
  assert.ok(outcome.kind === 'response', JSON.stringify(outcome));
  return outcome;
}

/** The second byte of 乤 is an ASCII `a`, and 失 is also valid UTF-8. */
const GBK: Readonly<Record<string, number[]>> = { 失: [0xca, 0xa7], 败: [0xb0, 0xdc], 乤: [0x81, 0x61] };
const toGbk = (text: string): Buffer => Buffer.from([...text].flatMap((char) => GBK[char] ?? char.charCodeAt(0)));
const toUtf8 = (text: string): Buffer => Buffer.from(text);
const toUtf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

const CHARSETS: readonly (readonly [label: string, alphabet: string, encode: (text: string) => Buffer])[] = [
  ['utf-8', 'aü失😀', toUtf8],
  ['unknown', 'aü失😀', (text) => toUtf8(`\ufeff${text}`)],
  ['UTF-16LE', 'aü失😀', toUtf16],
  ['utf-16', 'aü失😀', (text) => toUtf16(`\ufeff${text}`).swap16()],
  ['"GBK"', 'a失败乤', toGbk],
  ['iso-8859-1', 'abüé', (text) => Buffer.from(text, 'latin1')],
  ['iso-8859-1', 'aü失😀', toUtf8],
  ['gbk', 'a失败', toUtf8],
];
const COMPRESSIONS = Object.entries<(bytes: Buffer) => Buffer>({
  gzip: gzipSync,
  deflate: deflateSync,
  br: brotliCompressSync,
  zstd: zstdCompressSync,
});

randomizedTest('in any charset, compression and chunking, the verdict equals that on the whole text', async () => {
  for (const [label, alphabet, encode] of CHARSETS) {
    const unit = fc.constantFrom(...alphabet);
    const texts = fc.array(fc.string({ unit, minLength: 1, maxLength: 3 }), { maxLength: 2 });
    const cases = fc.record({
      message: fc.string({ unit, maxLength: 60, size: 'max' }),
      contains: texts,
      notContains: texts,
      code: fc.option(fc.nat(1), { freq: 2 }),
      compression: fc.option(fc.constantFrom(...COMPRESSIONS), { freq: 2 }),
      cuts: fc.array(fc.nat(), { maxLength: 100, size: 'max' }),
    });
    await fc.assert(
      fc.property(cases, async ({ message, contains, notContains, code, compression, cuts }) => {
        const text = code === null ? message : JSON.stringify({ code, message });
        const bytes = compression?.[1](encode(text)) ?? encode(text);
        const starts = [0, ...cuts.map((cut) => cut % (bytes.length + 1))].sort((a, b) => a - b);
        const body = await read(
          { contains, notContains, ...(code !== null && { json: { code: 0, message } }) },
          { 'content-type': `text/plain; charset=${label}`, 'content-encoding': compression?.[0] },
          ...starts.map((start, at) => bytes.subarray(start, starts[at + 1])),
        );
        const isFound = (part: string): boolean => text.includes(part);
        const isMet = code !== 1 && contains.every(isFound) && !notContains.some(isFound);
        assert.equal(body.rejection?.verdict, isMet ? undefined : 'mismatch', label);
        assert.equal(body.text ?? '', text, label);
        // A result that is valid in both charsets is read as UTF-8.
        const result = encode === toGbk && isUtf8(encode(text)) ? encode(text).toString() : text;
        assert.equal(body.output ?? '', isMet ? result : '', label);
      }),
    );
  }
});

test('a json condition names the member that differs', async () => {
  for (const [body, expected] of [
    ['{"data":{"code":0,"more":1}}', /^met$/],
    ['{"data":{"code":"0"}}', /"data.code" is not 0$/],
    ['{"data":{}}', /"data.code" is missing$/],
    ['{"data":null}', /"data" is not an object$/],
    ['[]', /the body is not an object$/],
    ['', /not valid JSON$/],
    ['['.repeat(1_000), /cannot check .* nested/],
    ['{"data":{"code":0}}'.padEnd(BYTES_PER_MIB), /^met$/],
    ['{"data":{"code":0}}'.padEnd(BYTES_PER_MIB + 1), /cannot check .* exceeds 1 MiB$/],
  ] as const) {
    const { rejection } = await read({ json: { data: { code: 0 } } }, {}, toUtf8(body));
    assert.match(rejection?.reason ?? 'met', expected);
  }
});

test('a compressed body passes a rule, or is a result, only if all of it was decoded', async () => {
  for (const [coding, compress] of COMPRESSIONS) {
    const headers = { 'content-encoding': coding };
    const whole = compress(toUtf8('12345'));
    const large = compress(Buffer.alloc(BYTES_PER_MIB + 1, '1'));
    assert.equal((await read(null, headers, whole)).output, '12345', coding);
    assert.equal((await read(null, headers, large)).output?.length, RESULT_BYTES_MAX + 1, coding);
    assert.equal((await read(NO_ERROR, headers, large)).rejection?.verdict, 'unchecked', coding);
    for (const damaged of [whole.subarray(0, -1), Buffer.concat([whole, toUtf8('Fatal error')])]) {
      assert.equal((await read(NO_ERROR, headers, damaged)).rejection?.verdict, 'unchecked', coding);
      assert.equal((await read(null, headers, damaged)).output, '', coding);
    }
  }
  assert.equal((await read(NO_ERROR, { 'content-encoding': 'lz4' }, gzipSync('ok'))).rejection?.verdict, 'unchecked');
});

test('large bodies are checked in separate turns, and a small one does not wait for them', async () => {
  const order: string[] = [];
  const check = async (name: string, bytes: number): Promise<void> => {
    await read({ json: { code: 0 } }, {}, toUtf8('{"code":0}'.padEnd(bytes)));
    order.push(name);
  };
  const first = check('first', 100_000).then(() => process.nextTick(() => order.push('end of turn')));
  await Promise.all([first, check('second', 100_000), check('small', 10)]);
  assert.deepEqual(order, ['small', 'first', 'end of turn', 'second']);
});

test('large rejected bodies get their excerpts in separate turns, and other bodies do not wait for them', async () => {
  for (const type of ['text/html', 'text/plain'])
    for (const bytes of [63_000, 200_000]) {
      const order: string[] = [];
      const check = async (name: string, body: string): Promise<void> => {
        await read({ contains: ['done'] }, { 'content-type': type }, toUtf8(body));
        order.push(name);
      };
      const page = 'Maintenance'.padEnd(bytes);
      const first = check('first', page).then(() => process.nextTick(() => order.push('end of turn')));
      await Promise.all([first, check('second', page), check('accepted', `${page}done`), check('small', 'No')]);
      assert.deepEqual(order, ['accepted', 'small', 'first', 'end of turn', 'second'], `${type}, ${bytes} bytes`);
    }
});

test('a rejected body that waits for its turn is checked only once', async () => {
  const { ending } = await read({ contains: ['done'] }, {}, toUtf8(`${'.'.repeat(70_000)}no price`));
  assert.match(ending ?? '', /^\.+no price$/);
});

test('an error at the end of a long page is found, and an endless page is not accepted', async (t) => {
  const page = Buffer.alloc(2_000_000, 'x');
  const failed = await receive(t, 200, 'text/html', [page, toUtf8('<b>Fatal error</b>')]);
  const firstLine = 'Status 200, but success_if.not_contains failed: the body contains "Fatal error"\n';
  assert.deepEqual([failed.verdict, failed.excerpt], ['mismatch', `${firstLine}Fatal error`]);
  function* repeatPage(): Generator<Buffer> {
    for (;;) yield page;
  }
  const endless = await receive(t, 200, 'text/html', repeatPage());
  assert.equal(endless.verdict, 'unchecked');
  assert.match(endless.excerpt ?? '', /exceeds 64 MiB\nx/);
});

test('body conditions apply to every 2xx response, and to no other', async (t) => {
  const rule = { contains: ['done'], orStatus: [404] };
  for (const [status, verdict] of [
    [204, 'mismatch'],
    [404, 'status_allowed'],
    [409, undefined],
  ] as const)
    assert.equal((await receive(t, status, 'text/plain', [], rule)).verdict, verdict);
});

test('a secret is redacted in every charset, also under a wrong label', async (t) => {
  const text = `Fatal error: ${SECRET}.`;
  const afterLeadByte = Buffer.from(`Fatal error: \x81${SECRET}.`, 'latin1');
  for (const label of ['utf-8', 'utf-16le', 'utf-16be', 'gbk', 'latin1'])
    for (const bytes of [toUtf8(text), toUtf16(text), toUtf16(text).swap16(), afterLeadByte]) {
      const { excerpt } = await receive(t, 200, `text/plain; charset=${label}`, [bytes]);
      assert.ok(excerpt?.endsWith(`${REFERENCE}.`), `${label}: ${excerpt}`);
    }
});

test('under a wrong label, a secret that the excerpt cuts off is removed', async (t) => {
  const start = 'x'.repeat(500);
  const { excerpt } = await receive(t, 500, 'text/plain', [toUtf16(start + SECRET + 'x'.repeat(40_000))]);
  assert.equal(excerpt, `${start}\n[…]`);
});

test('a result is redacted in its charset, and is invalid if that charset garbles a secret', async (t) => {
  for (const [label, bytes, expected] of [
    ['utf-16le', toUtf16(`"失败${SECRET}"`), `"失败${REFERENCE}"`],
    ['gbk', toGbk(`"失败${SECRET}"`), `"失败${REFERENCE}"`],
    ['gbk', Buffer.from(`"é${SECRET}"`, 'latin1'), ''],
  ] as const) {
    const contentType = `application/json; charset=${label}`;
    const { output } = await receive(t, 200, contentType, [bytes], NO_ERROR, { 'xcron-result': 'json' });
    assert.equal(output, expected);
  }
});

test('a body that is compressed by a transfer coding is checked too', async (t) => {
  const headers = { 'transfer-encoding': 'gzip, chunked' };
  for (const [text, verdict] of [
    ['Fatal error', 'mismatch'],
    ['done', undefined],
  ] as const)
    assert.equal((await receive(t, 200, 'text/plain', [gzipSync(text)], NO_ERROR, headers)).verdict, verdict);
});

const splitBytes = (bytes: Buffer): Buffer[] => [...bytes].map((byte) => Buffer.of(byte));
const LOG = 'imported a row\n'.repeat(300);

test('a page is decoded by its meta charset, and invalid bytes cannot hide a forbidden text', async () => {
  const rule = { notContains: ['失败'] };
  for (const [bytes, successIf, verdict] of [
    [toGbk('<!-- <meta charset=big5> --><meta charset="gbk">失败'), rule, 'mismatch'],
    [toGbk(`<META http-equiv=Content-Type content="text/html; charset=gb2312">${LOG}败`), rule, undefined],
    [toUtf8('<meta charset="gbk">José'), { contains: ['José'] }, undefined],
    [toGbk('失败'), rule, 'unchecked'],
    [toGbk('失败'), { contains: ['失败'] }, 'mismatch'],
    [toUtf8('错误').subarray(0, -1), { ...rule, contains: ['成功'] }, 'mismatch'],
    [toGbk('失败'), { ...rule, contains: ['done'] }, 'mismatch'],
    [toGbk('失败'), NO_ERROR, undefined],
    [toUtf8('\ufffd'), rule, undefined],
    [Buffer.of(0xff, ...toUtf8('完成')), { contains: ['完成'] }, undefined],
  ] as const) {
    const headers = { 'content-type': 'text/html' };
    const streamed = await read(successIf, headers, ...splitBytes(bytes));
    const buffered = await read(successIf, { ...headers, 'content-encoding': 'gzip' }, gzipSync(bytes));
    assert.deepEqual([streamed.rejection?.verdict, buffered.rejection?.verdict], [verdict, verdict], String(bytes));
  }
});

test('JSON that is valid UTF-8 is read as UTF-8 despite its label', async () => {
  const text = '{"name":"José"}';
  for (const [type, rule] of [
    ['text/html', null],
    ['application/json', { json: { name: 'José' } }],
  ] as const)
    assert.equal((await read(rule, { 'content-type': `${type}; charset=gbk` }, toUtf8(text))).output, text);
});

test('an invalid sequence before a tiny chunk does not throw', async () => {
  for (const [label, hex] of Object.entries({ gb18030: '81308120', 'euc-jp': '8fa120', 'iso-2022-jp': '1b242820' }))
    for (let length = 1_015; length < 1_045; length += 1) {
      const chunks = [Buffer.alloc(length, 'x'), ...splitBytes(Buffer.from(hex, 'hex'))];
      assert.equal(
        (await read(NO_ERROR, { 'content-type': `text/plain; charset=${label}` }, ...chunks)).rejection,
        null,
      );
    }
});

test('the excerpt starts at a late match, whether the page is streamed or compressed', async () => {
  const page = toUtf8(`${LOG}<b>Fatal error</b>: no database`);
  for (const [coding, chunks] of Object.entries({ identity: splitBytes(page), gzip: [gzipSync(page)] })) {
    const { text } = await read(NO_ERROR, { 'content-type': 'text/html', 'content-encoding': coding }, ...chunks);
    assert.equal(text, 'Fatal error: no database');
  }
});

test('an excerpt that starts at a match shows no part of a secret', async (t) => {
  const { excerpt } = await receive(t, 200, 'text/html', [toUtf8(`${LOG}Fatal error: ${SECRET}.`)]);
  assert.ok(excerpt?.endsWith(`\nFatal error: ${REFERENCE}.`), String(excerpt));
  for (const secret of ['k/ERR/Zq', `${'k/'.repeat(2_000)}ERR/Zq`, `k/ERR${'/Zq'.repeat(2_000)}`])
    for (const echo of [secret, encodeURIComponent(secret), secret.replaceAll('/', '&#47;'), `\x81${secret}`])
      for (const type of ['text/html', 'text/plain; charset=gbk']) {
        const exposed = new Map([['key', [secret]]]);
        const reader = createReader({ notContains: ['ERR'] }, { 'content-type': type }, exposed);
        reader.append(Buffer.from(`${LOG}${echo} ERR ${echo}.`, 'latin1'));
        const response = { ...(await reader.finish(true)), notes: [], challenge: '' };
        for (const hasForbiddenText of [true, false])
          assert.doesNotMatch(buildFailureExcerpt({ ...response, hasForbiddenText }, exposed) ?? '', /Zq|k\//);
      }
});

test('a rejected response delays its retry by Retry-After', async (t) => {
  const { retryAfterMs } = await receive(t, 200, 'text/plain', [toUtf8('Fatal error')], NO_ERROR, {
    'retry-after': '600',
  });
  const given = new GroupScenario();
  const id = given.start({ callback: draft().callback });
  const rejection = { verdict: 'mismatch', retryAfterMs } as const;
  const [event = assert.fail()] = given.decideEnd(id, { ...responseOutcome(200), ...rejection }).events;
  assert.equal('nextAttemptAtMs' in event && event.nextAttemptAtMs, given.nowMs + 600_000);
});
