import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CALLBACK_URL_CHARS_MAX,
  checkCallbackUrl,
  createCachingUrlParser,
  omitPlainPath,
  parseCallbackUrl,
} from '../../../../src/node/delivery/http/callback-url.ts';
import type { AddressRules } from '../../../../src/node/delivery/http/connections/ssrf-guard.ts';
import { parseCidrList } from './sender-fixture.ts';

const strict: AddressRules = {
  allowLoopback: false,
  allow: parseCidrList(),
  deny: parseCidrList(),
  own: [],
  localAddresses: [],
};
const open = {
  ...strict,
  allowLoopback: true,
  own: [
    { host: '127.0.0.1', port: 8000 },
    { host: 'node2.example', port: 8000 },
  ],
};

const resultCodeOf = (url: string, rules = strict): string => {
  const checked = checkCallbackUrl(url, rules);
  return checked.ok ? 'ok' : checked.error.code;
};

test('a valid callback URL is parsed into origin, protocol, host name, port and path', () => {
  assert.deepEqual(checkCallbackUrl('https://Example.com/a b'.replace(' ', '%20').concat('?x=1#part'), strict), {
    ok: true,
    value: {
      kind: 'http',
      origin: 'https://example.com',
      protocol: 'https:',
      hostname: 'example.com',
      port: 443,
      path: '/a%20b?x=1',
    },
  });
  const literal = checkCallbackUrl('http://[2606:4700::1]:8080', strict);
  assert.ok(literal.ok);
  assert.equal(literal.value.hostname, '2606:4700::1');
  assert.equal(literal.value.port, 8080);
  assert.equal(literal.value.path, '/');
});

test('the URL of a worker is parsed into its app and path', () => {
  assert.deepEqual(parseCallbackUrl('xcron://shop.eu/mail?x=1'), {
    ok: true,
    value: { kind: 'worker', origin: 'xcron://shop.eu', app: 'shop.eu', path: '/mail?x=1' },
  });
});

test('a malformed callback URL, another scheme, credentials or port 0 is rejected with its error code', () => {
  for (const url of [
    '',
    'hook',
    '/hook',
    'http://',
    'http://a b/',
    ' http://a/',
    'http://a/\n',
    'http://a/\u0000',
    'http://1.2.3.4.5/',
    'http://a:99999/',
  ]) {
    assert.equal(resultCodeOf(url), 'callback_url_malformed', JSON.stringify(url));
  }
  for (const url of ['ftp://a/', 'file:///etc/passwd', 'javascript:1', 'ws://a/'])
    assert.equal(resultCodeOf(url), 'callback_url_scheme', url);
  const messageOf = (url: string): string => {
    const checked = checkCallbackUrl(url, strict);
    return checked.ok ? '' : checked.error.message;
  };
  for (const url of ['localhost:9000/hook', '127.0.0.1:9000', 'example.com/hook', '/hook'])
    assert.match(messageOf(url), /has to begin with http:/, url);
  assert.match(messageOf('http://a:99999/'), /port 99999 is out of range/);
  assert.match(messageOf('http://127.0.0.1/'), /loopback.*callback_allow/);
  for (const url of ['http://u@a/', 'http://u:p@a/', 'http://:p@a/'])
    assert.equal(resultCodeOf(url), 'callback_url_credentials', url);
  assert.equal(resultCodeOf('http://a:0/'), 'callback_url_port');
});

test('the error for a URL with credentials shows the header to use, and never the credentials', () => {
  const messages = ['user:hunter2', 'hunter2', ':other'].map((credentials) => {
    const checked = checkCallbackUrl(`http://${credentials}@example.com/`, strict);
    return checked.ok ? '' : checked.error.message;
  });
  assert.equal(new Set(messages).size, 1, 'the message depends on the credentials');
  assert.match(messages[0] ?? '', /"authorization: Basic CREDENTIALS".*'USER:PASSWORD' \| base64$/);
});

test('the URL length limit applies to the percent-encoded form', () => {
  const base = 'http://example.com/';
  assert.equal(resultCodeOf(base + 'x'.repeat(CALLBACK_URL_CHARS_MAX - base.length)), 'ok');
  assert.equal(resultCodeOf(base + 'x'.repeat(CALLBACK_URL_CHARS_MAX - base.length + 1)), 'callback_url_too_long');
  assert.equal(resultCodeOf(base + 'é'.repeat(500)), 'callback_url_too_long');
});

test('the SSRF guard checks a literal host in a callback URL in every notation', () => {
  const loopback = [
    '127.0.0.1',
    '127.1',
    '2130706433',
    '0x7f.1',
    '0x7f000001',
    '017700000001',
    '[::1]',
    '[::ffff:127.0.0.1]',
  ];
  loopback.push(
    '[::ffff:7f00:1]',
    'localhost',
    'LOCALHOST',
    'localhost.',
    'api.localhost',
    '%31%32%37.0.0.1',
    '１２７.0.0.1',
    '127。0。0。1',
  );
  for (const host of loopback) {
    assert.equal(resultCodeOf(`http://${host}/`), 'callback_url_address', host);
    assert.equal(resultCodeOf(`http://${host}/`, open), 'ok', host);
  }
  for (const host of [
    '0',
    '0.0.0.0',
    '[::]',
    '169.254.169.254',
    '2852039166',
    '0xa9fea9fe',
    '[64:ff9b::a9fe:a9fe]',
    '[fd00:ec2::254]',
  ]) {
    assert.equal(resultCodeOf(`http://${host}/`, open), 'callback_url_address', host);
  }
  for (const host of ['10.0.0.1', '[fd12::1]', 'example.com', 'localhost.example.com'])
    assert.equal(resultCodeOf(`http://${host}/`), 'ok', host);
});

test('a callback URL to the cluster’s own port is rejected by address, localhost or host name', () => {
  for (const host of ['127.0.0.1', 'localhost', '[::ffff:7f00:1]', 'node2.example', 'NODE2.example.']) {
    assert.equal(resultCodeOf(`http://${host}:8000/`, open), 'callback_url_address', host);
    assert.equal(resultCodeOf(`http://${host}:8009/`, open), 'ok', host);
  }
});

test('the caching URL parser returns the same results as the uncached one', () => {
  const parse = createCachingUrlParser();
  for (let round = 0; round < 2; round += 1) {
    for (let n = 0; n < 3_000; n += 1) {
      const url = n % 7 === 0 ? `ftp://h${n}/` : `http://h${n}.example/?${n}`;
      assert.deepEqual(parse(url), parseCallbackUrl(url));
      assert.deepEqual(parse(url), parseCallbackUrl(url));
    }
  }
});

// The SSRF guard depends on the next two tests: it checks only the text before a plain path.
test('a URL with a plain path is parsed and checked like the text before that path', () => {
  const parse = createCachingUrlParser();
  const hosts = ['h.example', 'H.example:80', '127.1', '0x7f.1:9', 'h:0', 'h:99999', 'u:p@h', ':', '1'];
  const pieces = ['', '/', 'a', '.', '..', '%2e', '%2E', '%zz', '?', '&b=1', '#', '\\', "'", '@', ':', ' '];
  const paths = pieces.flatMap((one) => pieces.flatMap((two) => pieces.map((three) => `/${one}${two}${three}`)));
  assert.equal(omitPlainPath('https://h.example/orders/17?n=1'), 'https://h.example');
  for (const url of hosts.flatMap((host) => paths.map((path) => `http://${host}${path}`))) {
    assert.deepEqual(parse(url), parseCallbackUrl(url), url);
    assert.equal(resultCodeOf(omitPlainPath(url), strict), resultCodeOf(url, strict), url);
  }
});

test('no character that the parser changes, and no URL that is too long, counts as plain', () => {
  const parse = createCachingUrlParser();
  const characters = [...Array.from({ length: 128 }, (_, code) => String.fromCharCode(code)), 'é'];
  const paths = characters.flatMap((one) => [`/${one}`, `/a${one}b`, `/a?${one}`, `/a?b${one}c`]);
  for (const path of [...paths, `/${'a'.repeat(CALLBACK_URL_CHARS_MAX)}`]) {
    const url = `https://h.example${path}`;
    assert.deepEqual(parse(url), parseCallbackUrl(url), url);
    assert.equal(resultCodeOf(omitPlainPath(url)), resultCodeOf(url), url);
  }
});

test("the refusal of a loopback address says what to write in a container, also on the node's own port", () => {
  const refusalOf = (url: string, rules = strict): string => JSON.stringify(checkCallbackUrl(url, rules));
  for (const host of ['localhost', 'app.localhost', '127.0.0.1', '[::1]'])
    assert.match(refusalOf(`http://${host}:9000/`), /container's name, or host\.docker\.internal.*callback_allow/);
  assert.match(refusalOf('http://localhost:8000/', open), /host\.docker\.internal for the host"/);
  assert.match(refusalOf('http://node2.example:8000/', open), /own HTTP ports"/);
  assert.match(refusalOf('http://224.0.0.1/'), /may not be called: [^"]*\. To allow it/);
});
