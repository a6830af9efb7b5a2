import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { systemClock } from '../../../../../src/lib/base/clock.ts';
import { BodyReader } from '../../../../../src/node/delivery/http/responses/body-reader.ts';
import { CheckQueue } from '../../../../../src/node/delivery/http/responses/check-queue.ts';
import {
  installHeadNormalizer,
  normalizeResponseHead,
  parseRetryAfterMs,
  RESPONSE_EXCERPT_BYTES_MAX,
  RETRY_AFTER_MS_MAX,
} from '../../../../../src/node/delivery/http/responses/response.ts';
import { randomizedTest } from '../../../../support/randomized.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';
import { startRawTarget } from '../test-servers.ts';

const createExcerptReader = (): BodyReader =>
  new BodyReader({
    origin: 'http://app.test',
    headers: {},
    hasSuccessStatus: true,
    isResult: false,
    rule: null,
    exposed: null,
    checks: new CheckQueue(systemClock),
    readBytesMax: 65_536,
  });

function finishExcerpt(reader: BodyReader, isComplete: boolean): string | null {
  const body = reader.finish(isComplete);
  assert.ok(!(body instanceof Promise));
  return body.text;
}

function readExcerpt(body: Uint8Array, complete = true, chunkBytes = 7): string | null {
  const reader = createExcerptReader();
  for (let at = 0; at < body.length; at += chunkBytes) reader.append(Buffer.from(body.subarray(at, at + chunkBytes)));
  return finishExcerpt(reader, complete);
}

test('the response excerpt is null for an empty body, and complete for a short one', () => {
  assert.equal(readExcerpt(Buffer.from('')), null);
  assert.equal(readExcerpt(Buffer.from('{"error":"né"}\u0000\u001b')), '{"error":"né"}\u0000\u001b');
});

test('the response excerpt drops a multi-byte character that crosses the size limit', () => {
  const body = Buffer.from(`${'x'.repeat(RESPONSE_EXCERPT_BYTES_MAX - 1)}é and more`);
  assert.equal(readExcerpt(body), 'x'.repeat(RESPONSE_EXCERPT_BYTES_MAX - 1));
  assert.equal(readExcerpt(Buffer.from('abc😀').subarray(0, 5), false), 'abc');
});

test('the response excerpt replaces invalid UTF-8 bytes and stays within the size limit', () => {
  assert.equal(readExcerpt(Buffer.from([0x61, 0xff, 0x62])), 'a\ufffdb');
  assert.equal(readExcerpt(Buffer.from('abcé').subarray(0, 4)), 'abc\ufffd');
  const text = readExcerpt(Buffer.alloc(5_000, 0xff)) ?? '';
  assert.ok(Buffer.byteLength(text) <= RESPONSE_EXCERPT_BYTES_MAX);
});

randomizedTest('for any bytes and chunking, the excerpt is a bounded, JSON-safe prefix of the body', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 3_000 }), fc.integer({ min: 1, max: 1_500 }), (body, chunkBytes) => {
      const text = readExcerpt(body, true, chunkBytes) ?? '';
      assert.ok(Buffer.byteLength(text) <= RESPONSE_EXCERPT_BYTES_MAX);
      const mark = Buffer.from(body).toString('hex', 0, 2);
      const whole = new TextDecoder({ fffe: 'utf-16le', feff: 'utf-16be' }[mark] ?? 'utf-8').decode(body);
      assert.ok(whole.startsWith(text), 'a prefix');
      assert.equal(JSON.parse(JSON.stringify(text)), text);
    }),
  );
});

test('the excerpt reader copies chunks, because undici reuses their memory', () => {
  const reader = createExcerptReader();
  const chunk = Buffer.from('first');
  reader.append(chunk);
  chunk.fill(0x7a);
  assert.equal(finishExcerpt(reader, true), 'first');
});

const NOW = Date.UTC(2026, 10, 22, 9, 0, 0);

test('Retry-After in seconds is parsed and capped at the maximum', () => {
  assert.equal(parseRetryAfterMs('120', NOW), 120_000);
  assert.equal(parseRetryAfterMs('0', NOW), 0);
  assert.equal(parseRetryAfterMs(' 7 ', NOW), 7_000);
  assert.equal(parseRetryAfterMs(['5', '9'], NOW), 5_000);
  assert.equal(parseRetryAfterMs('86401', NOW), RETRY_AFTER_MS_MAX);
  assert.equal(parseRetryAfterMs('9'.repeat(400), NOW), RETRY_AFTER_MS_MAX);
});

test('Retry-After is parsed in all three HTTP-date formats', () => {
  assert.equal(parseRetryAfterMs('Sun, 22 Nov 2026 09:01:30 GMT', NOW), 90_000);
  assert.equal(parseRetryAfterMs('Sunday, 22-Nov-26 09:01:30 GMT', NOW), 90_000);
  assert.equal(parseRetryAfterMs('Sun Nov 22 09:01:30 2026', NOW), 90_000);
  const thisMonth = Date.UTC(2026, 10, 5);
  assert.equal(parseRetryAfterMs('Thu Nov  5 00:00:10 2026', thisMonth), 10_000);
  assert.equal(parseRetryAfterMs('Mon, 22 Nov 2027 09:00:00 GMT', NOW), RETRY_AFTER_MS_MAX);
});

test('a Retry-After date without a zone is in GMT, whatever the zone of the node', (t) => {
  const { TZ } = process.env;
  t.after(() => (TZ === undefined ? delete process.env.TZ : Object.assign(process.env, { TZ })));
  process.env.TZ = 'Pacific/Auckland';
  assert.equal(parseRetryAfterMs('Sun Nov 22 09:01:30 2026', NOW), 90_000);
});

test('a Retry-After date in the past is ignored', () => {
  assert.equal(parseRetryAfterMs('Sun, 22 Nov 2026 08:59:59 GMT', NOW), null);
  // RFC 9110 §5.6.7: a two-digit year that would be more than 50 years ahead belongs to the previous century.
  assert.equal(parseRetryAfterMs('Sunday, 06-Nov-94 08:49:37 GMT', NOW), null);
});

test('a missing or malformed Retry-After header is ignored', () => {
  const garbage = [
    '',
    ' ',
    '-5',
    '+5',
    '1.5',
    '1e3',
    '0x10',
    'soon',
    '12 s',
    'retry in 2030',
    'Monitor 1 2030',
    'Sun, 22 Nov 2026 10:00:00',
    'Sun, 31 Feb 2027 00:00:00 GMT',
    '2027-01-01T00:00:00Z',
  ];
  garbage.push('Sun, 22 Nov 2026 24:00:00 GMT', 'Sun, 22 Nov 2026 10:00:00 CET', 'Sun, 22 Foo 2026 10:00:00 GMT', '١٢');
  for (const text of garbage) assert.equal(parseRetryAfterMs(text, NOW), null, text);
  assert.equal(parseRetryAfterMs(undefined, NOW), null);
  assert.equal(parseRetryAfterMs([], NOW), null);
});

randomizedTest('any Retry-After value yields null or a delay within the maximum', async () => {
  await fc.assert(
    fc.property(
      fc.oneof(
        fc.string(),
        fc.integer().map(String),
        fc.date({ noInvalidDate: true }).map((d) => d.toUTCString()),
      ),
      (text) => {
        const ms = parseRetryAfterMs(text, NOW);
        assert.ok(ms === null || (ms >= 0 && ms <= RETRY_AFTER_MS_MAX));
      },
    ),
  );
});

const OK = 'HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n';
const CONTINUE = 'HTTP/1.1 100 Continue\r\n\r\n';
const HINTS = 'HTTP/1.1 103 Early Hints\r\nlink: </a>; rel=preload\r\nconnection: close\r\n\r\n';

/** Valid response heads (RFC 9110, RFC 9112), each followed by a body of two bytes. */
const VALID_HEADS: Readonly<Record<string, string>> = {
  plain: OK,
  '100 Continue': CONTINUE + OK,
  '5,000 interim responses': CONTINUE.repeat(5_000) + OK,
  '103 Early Hints': HINTS + OK,
  'both, with headers': `${HINTS}HTTP/1.1 100 Continue\r\ndate: x\r\n\r\n${OK}`,
  '102 Processing': `HTTP/1.1 102 Processing\r\n\r\n${OK}`,
  'a value on two lines': 'HTTP/1.1 200 OK\r\nx-long: a\r\n  b\r\n\tc\r\ncontent-length: 2\r\n\r\n',
  'whitespace around a length': 'HTTP/1.1 200 OK\r\ncontent-length: \t 2 \t\r\n\r\n',
  'the same length twice': 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\nx: y\r\ncontent-length: 2\r\n\r\n',
  'the same length in a list': 'HTTP/1.1 200 OK\r\ncontent-length: 2, 2\r\n\r\n',
  'lines that end in LF': 'HTTP/1.1 200 OK\ncontent-length: 2\n\n',
  'no reason': 'HTTP/1.1 200 \r\ncontent-length: 2\r\n\r\n',
  'an empty line before': `\r\n${OK}`,
  'letters beyond ASCII': 'HTTP/1.1 200 D\u00e9j\u00e0\r\nx-name: J\u00f6rg\r\ncontent-length: 2\r\n\r\n',
  'any name that is a token': "HTTP/1.1 200 OK\r\nx!#$%&'*+-.^_`|~1:\r\ncontent-length: 2\r\n\r\n",
  'another protocol offered': 'HTTP/1.1 200 OK\r\nupgrade: h2,h2c\r\nconnection: Upgrade\r\ncontent-length: 2\r\n\r\n',
  'a long head': `HTTP/1.1 200 OK\r\n${`set-cookie: a=${'b'.repeat(4_000)}\r\n`.repeat(15)}content-length: 2\r\n\r\n`,
};

for (const [name, head] of Object.entries(VALID_HEADS)) {
  test(`the sender parses a valid response and reuses the connection: ${name}`, async (t) => {
    const target = await startRawTarget(t, (socket) => {
      socket.on('data', () => socket.write(`${head}ok`, 'latin1'));
    });
    const sender = createTestSender(t);
    for (let n = 0; n < 2; n += 1) {
      const outcome = await sendAndWait(sender, createCallbackRequest(target.url));
      assert.ok(outcome.kind === 'response' && outcome.status === 200, JSON.stringify(outcome));
    }
    // If bytes had been left over, the connection would have been closed.
    assert.equal(target.connections(), 1);
  });
}

/** Invalid response heads that curl and Python still read as a 200. The body has two bytes, or is chunked. */
const INVALID_HEADS: Readonly<Record<string, readonly string[]>> = {
  'whitespace before a colon': [
    'X-Powered-By : PHP/5.6\r\ncontent-length: 2',
    'content-length: 2\r\nServer\t: x',
    'Content-Length  : 2',
  ],
  'an invalid header name': [
    'X Powered By: PHP\r\ncontent-length: 2',
    'content-length: 2\r\nx(a): b',
    'J\u00f6rg: x\r\ncontent-length: 2',
    ': x\r\ncontent-length: 2',
  ],
  'a line that is not a header': [
    'Warning: x in y.php\r\non line 3\r\ncontent-length: 2',
    'content-length: 2\r\n<br />',
    'HTTP/1.1 200 OK\r\ncontent-length: 2',
  ],
  'control characters': [
    'x: \u001b[0m\r\ncontent-length: 2',
    'content-length: 2\r\nx: a\u0000b',
    'x: a\rb\r\ncontent-length: 2',
  ],
  'a length with identity encoding': [
    'content-length: 2\r\ntransfer-encoding: identity',
    'Transfer-Encoding: Identity\r\nContent-Length: 2',
    'content-length: 2\r\nx: y\r\ntransfer-encoding : identity',
  ],
  'a length with chunked encoding': [
    'content-length: 2\r\ntransfer-encoding: chunked',
    'Transfer-Encoding: Chunked\r\nContent-Length: 12',
    'content-length: 3\r\ncontent-length: 4\r\ntransfer-encoding : chunked\r\nconnection: keep-alive',
  ],
};

for (const [name, heads] of Object.entries(INVALID_HEADS)) {
  test(`a complete response with malformed headers is still evaluated by its status code: ${name}`, async (t) => {
    for (const head of heads) {
      const body = /chunked/i.test(head) ? '2\r\nok\r\n0\r\n\r\n' : 'ok';
      for (const status of ['200 OK', ' 200 OK', '500 No']) {
        const target = await startRawTarget(t, (socket) => {
          socket.on('data', () => socket.write(`HTTP/1.1 ${status}\r\n${head}\r\n\r\n${body}`, 'latin1'));
        });
        const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url));
        assert.ok(outcome.kind === 'response', `${head}: ${JSON.stringify(outcome)}`);
        assert.deepEqual([outcome.status, outcome.excerpt], [Number.parseInt(status, 10), 'ok'], head);
      }
    }
  });

  test(`a truncated response with malformed headers is an error: ${name}`, async (t) => {
    for (const head of heads) {
      const body = /chunked/i.test(head) ? '2\r\nok\r\n' : 'o';
      for (const end of ['end', 'resetAndDestroy'] as const) {
        const target = await startRawTarget(t, (socket) => {
          socket.on('data', () =>
            socket.write(`HTTP/1.1 200 OK\r\n${head}\r\n\r\n${body}`, 'latin1', () => socket[end]()),
          );
        });
        const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url));
        assert.equal(outcome.kind, 'error', `${head}: ${JSON.stringify(outcome)}`);
      }
    }
  });
}

test('a truncated response with ambiguous framing headers is an error', async (t) => {
  const heads = ['transfer-encoding: chun\0ked', 'transfer-encoding: chunked, identity', 'transfer-encoding: chunked,'];
  for (const head of [...heads, ' content-length: 100']) {
    const target = await startRawTarget(t, (socket) => {
      const response = `HTTP/1.1 200 OK\r\n${head}\r\n\r\n2\r\nok\r\n`;
      socket.on('data', () => socket.write(response, 'latin1', () => socket.end()));
    });
    assert.equal((await sendAndWait(createTestSender(t), createCallbackRequest(target.url))).kind, 'error', head);
  }
});

test('a connection is not reused after a response with both Content-Length and chunked encoding', async (t) => {
  const target = await startRawTarget(t, (socket) => {
    socket.on('data', () =>
      socket.write('HTTP/1.1 200 OK\r\ncontent-length: 5\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n'),
    );
  });
  const sender = createTestSender(t);
  for (let n = 1; n <= 3; n += 1) {
    assert.equal((await sendAndWait(sender, createCallbackRequest(target.url))).kind, 'response');
    assert.equal(target.connections(), n);
  }
});

test('normalizeResponseHead leaves response headers with ambiguous framing unchanged, so that undici rejects them', () => {
  for (const head of [
    'HTTP/1.1 101 Switching Protocols\r\nupgrade: x\r\n\r\n',
    'HTTP/1.1 200 OK\r\ncontent-length: 2\r\ncontent-length: 3\r\n\r\n',
    'HTTP/1.1 200 OK\r\ncontent-length: 2, 3\r\n\r\n',
    'HTTP/1.1 200 OK\r\ncontent-length: 2\r\ntransfer-encoding: gzip\r\n\r\n',
    'HTTP/1.1 200 OK\r\ncontent length: 2\r\n\r\n',
  ]) {
    assert.equal(normalizeResponseHead(head), head);
  }
});

test('any response header block is normalized in linear time', () => {
  const normalize = (value: string): string =>
    readNormalized([`HTTP/1.1 200 OK\r\ncontent-length:1${value}1\r\nbad\r\n\r\n`], 2 * value.length);
  const lines = ['a:b\r\n', 'content-length:1\r\n', 'transfer-encoding:chunked\r\n', ' c\r\n', ','];
  for (const line of lines) assert.ok(!normalize(line.repeat(60_000 / line.length)).includes('bad'), line);
  // A regular expression that backtracks over such a run would take hours, so the test would time out.
  for (const character of ['a', ' ', '\u0001']) assert.ok(normalize(character.repeat(3_000_000)).endsWith('1\r\n\r\n'));
});

/** Returns the bytes that undici reads when a response arrives in these chunks. */
function readNormalized(chunks: readonly string[], headBytesMax = 1_000): string {
  const socket = new PassThrough();
  installHeadNormalizer(socket as unknown as Socket, headBytesMax).expectHead();
  let text = '';
  for (const fragment of chunks) {
    socket.write(fragment, 'latin1');
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) text += chunk.toString('latin1');
  }
  return text;
}

randomizedTest('a response is normalized identically for any chunking, and its body is unchanged', async () => {
  const body = `${CONTINUE}\n \n a \r\n\r\nHTTP/1.1 100 x\r\n\r\n`;
  const whole = `${HINTS}${CONTINUE}HTTP/1.1 200 OK\nx: a\r\n b\r\n\r\n${body}`;
  await fc.assert(
    fc.property(fc.array(fc.nat(whole.length)), (cuts) => {
      const ends = [...cuts.toSorted((a, b) => a - b), whole.length];
      const chunks = ends.map((end, at) => whole.slice(ends[at - 1] ?? 0, end));
      assert.equal(readNormalized(chunks), `HTTP/1.1 200 OK\r\nx: a b\r\n\r\n${body}`);
    }),
  );
});

test('the response header normalizer does not buffer non-HTTP data or headers over the size limit', () => {
  assert.equal(readNormalized(['SSH-2.0-OpenSSH_9.2\r\n']), 'SSH-2.0-OpenSSH_9.2\r\n');
  const long = ['HTTP/1.1 200 OK\r\nx: ', ...Array.from({ length: 11 }, () => 'y'.repeat(100))];
  assert.equal(readNormalized(long), long.join(''));
});
