import assert from 'node:assert/strict';
import { createServer, type RequestListener, request } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import { createCallbackProxy } from '../../../../../src/node/delivery/http/connections/callback-proxy.ts';
import { createSelfSigned, type KeyAndCertificate } from '../self-signed.ts';
import {
  createCallbackRequest,
  createLoopbackGuard,
  createTestSender,
  probe,
  sendAndWait,
  until,
} from '../sender-fixture.ts';
import { findClosedPort, listen, startHttpTarget, writeCertificateFile } from '../test-servers.ts';

/** Starts a proxy that resolves every host to this machine, and records its requests. */
async function startProxy(t: TestContext, login: string | null = null, tls?: KeyAndCertificate) {
  const requests: string[] = [];
  const isAuthorized = (given: string | undefined): boolean =>
    login === null || given === `Basic ${Buffer.from(login).toString('base64')}`;
  const forward: RequestListener = (from, response) => {
    requests.push(`${from.method} ${from.url}`);
    const { 'proxy-authorization': given, ...headers } = from.headers;
    if (!isAuthorized(given)) {
      response.writeHead(407).end();
      return;
    }
    const { port, pathname, search } = new URL(from.url ?? '');
    const to = request({ port, path: pathname + search, method: from.method, headers }, (upstreamResponse) => {
      response.writeHead(upstreamResponse.statusCode ?? 0, upstreamResponse.headers);
      upstreamResponse.pipe(response);
    });
    from.pipe(to);
  };
  const server = tls === undefined ? createServer(forward) : createTlsServer(tls, forward);
  server.on('connect', ({ url, headers }, socket) => {
    requests.push(`CONNECT ${url}`);
    if (!isAuthorized(headers['proxy-authorization'])) {
      socket.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
      return;
    }
    const to = connect(Number(url?.split(':').at(-1)), '127.0.0.1', () => {
      socket.write('HTTP/1.1 200 Connection established\r\nX-Via: here\r\n\r\n');
      socket.pipe(to).pipe(socket);
    });
    for (const one of [socket, to]) one.on('error', () => {});
    t.after(() => to.destroy());
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return {
    requests,
    url: `${tls === undefined ? 'http://127.0.0.1' : 'https://localhost'}:${(server.address() as AddressInfo).port}`,
  };
}

const NONE = { login: null, except: [] };

test('the proxy gets HTTP callbacks with an absolute URL, and HTTPS callbacks through a CONNECT tunnel', async (t) => {
  const { requests, url } = await startProxy(t, 'me:p:w');
  const target = await startHttpTarget(t);
  const certified = createSelfSigned('hook.example');
  const secure = await listen(
    t,
    createTlsServer(certified, (_, response) => response.end()),
  );
  const sender = createTestSender(t, {
    lookup: () => assert.fail('looked up'),
    proxy: createCallbackProxy({ url, login: 'me:p:w', except: [] }),
    environment: { SSL_CERT_FILE: writeCertificateFile(t, certified.cert) },
  });
  for (let times = 0; times < 2; times += 1) {
    const plain = await sendAndWait(sender, createCallbackRequest(`http://hook.example:${target.port}/a?b=1`));
    assert.equal(plain.kind === 'response' && plain.status, 200);
  }
  const { path, headers } = target.received[0] ?? assert.fail();
  assert.deepEqual(
    [path, headers.host, headers['proxy-authorization']],
    ['/a?b=1', `hook.example:${target.port}`, undefined],
  );
  const tunnelled = await sendAndWait(sender, createCallbackRequest(`https://hook.example:${secure.port}/x`));
  assert.equal(tunnelled.kind === 'response' && tunnelled.status, 200, JSON.stringify(tunnelled));
  assert.deepEqual(requests, [
    ...Array(2).fill(`POST http://hook.example:${target.port}/a?b=1`),
    `CONNECT hook.example:${secure.port}`,
  ]);
});

test('the login is redacted from an error page of the proxy (I11)', async (t) => {
  const { port } = await listen(
    t,
    createServer(({ headers }, response) => response.writeHead(502).end(`Sent ${headers['proxy-authorization']}.`)),
  );
  const proxy = createCallbackProxy({ url: `http://127.0.0.1:${port}`, login: 'me:password', except: [] });
  const outcome = await sendAndWait(createTestSender(t, { proxy }), createCallbackRequest('http://hook.example/'));
  assert.equal(outcome.kind === 'response' && outcome.excerpt, `Sent Basic $\{secret:proxy-login}.`);
});

test('an https proxy carries HTTP and HTTPS callbacks, and both certificates are verified', async (t) => {
  const proxyTls = createSelfSigned('localhost');
  const targetTls = createSelfSigned('hook.example');
  const { requests, url } = await startProxy(t, 'me:pw', proxyTls);
  const plain = `http://hook.example:${(await startHttpTarget(t)).port}/a`;
  const { port } = await listen(
    t,
    createTlsServer(targetTls, (_, response) => response.end()),
  );
  const secure = `https://hook.example:${port}/x`;
  const send = async (to: string, trusted: readonly KeyAndCertificate[], proxyUrl = url) => {
    const sender = createTestSender(t, {
      guard: createLoopbackGuard(false),
      proxy: createCallbackProxy({ url: proxyUrl, login: 'me:pw', except: [] }),
      environment: { SSL_CERT_FILE: writeCertificateFile(t, ...trusted.map(({ cert }) => cert)) },
    });
    const outcome = await sendAndWait(sender, createCallbackRequest(to));
    return outcome.kind === 'error'
      ? `${outcome.error} ${outcome.detail}`
      : String(outcome.kind === 'response' && outcome.status);
  };
  const both = [proxyTls, targetTls];
  assert.deepEqual([await send(plain, both), await send(secure, both)], ['200', '200']);
  assert.match(await send(plain, [targetTls]), /^tls_failed the proxy localhost: .*NODE_EXTRA_CA_CERTS/);
  assert.match(await send(plain, both, url.replace('localhost', '127.0.0.1')), /^tls_failed the proxy 127\.0\.0\.1: /);
  assert.match(await send(`https://127.0.0.1:${port}/`, both), /^blocked_address/);
  assert.deepEqual(requests, [`POST ${plain}`, `CONNECT hook.example:${port}`]);
  assert.match(await send(secure, [proxyTls]), /^tls_failed self.signed/);
  const withoutTls = (await startProxy(t)).url.replace('http:', 'https:');
  assert.match(await send(plain, both, withoutTls), /^tls_failed the proxy 127\.0\.0\.1: it does not speak TLS/);
});

test('a proxy that rejects the login or is unreachable causes a connect error that names the proxy', async (t) => {
  const { url } = await startProxy(t, 'me:pw');
  const failure = async (to: string, proxy: string) => {
    const sender = createTestSender(t, { proxy: createCallbackProxy({ ...NONE, url: proxy }) });
    const outcome = await sendAndWait(sender, createCallbackRequest(to));
    return outcome.kind === 'error' ? `${outcome.error} ${outcome.detail}` : JSON.stringify(outcome);
  };
  assert.match(
    await failure('https://a.example/', url),
    /^connect_failed the proxy 127\.0\.0\.1: responded with 407 to CONNECT a\.example:443/,
  );
  assert.match(await failure('http://a.example/', url), /^connect_failed the proxy requires authentication/);
  assert.match(await failure('http://a.example/', 'http://127.0.0.1:1'), /^connect_refused the proxy 127\.0\.0\.1: /);
});

test('an at_most_once request counts as not sent when the proxy responds with 407', async (t) => {
  const { url } = await startProxy(t, 'me:pw');
  const sender = createTestSender(t, { proxy: createCallbackProxy({ ...NONE, url }) });
  for (const to of ['http://a.example/', 'https://a.example/']) {
    const outcome = await sendAndWait(sender, createCallbackRequest(to, { atMostOnce: true }));
    assert.equal(outcome.kind === 'error' && outcome.sent, false, to);
  }
});

test('the SSRF guard checks the target before the proxy is contacted', async (t) => {
  const { requests, url } = await startProxy(t);
  const sender = createTestSender(t, {
    guard: createLoopbackGuard(false),
    proxy: createCallbackProxy({ ...NONE, url }),
  });
  for (const host of ['127.0.0.1', '2130706433', 'localhost', '[::ffff:127.0.0.1]']) {
    const outcome = await sendAndWait(sender, createCallbackRequest(`http://${host}:9/`));
    assert.equal(outcome.kind === 'error' && outcome.error, 'blocked_address', host);
  }
  assert.deepEqual(requests, []);
});

test('through a proxy, a connection probe opens a tunnel for HTTPS, and connects only to the proxy for plain HTTP', async (t) => {
  const { requests, url } = await startProxy(t, 'me:pw');
  const certified = createSelfSigned('hook.example');
  const { port } = await listen(t, createTlsServer(certified));
  const senderVia = (proxy: string, login: string | null) =>
    createTestSender(t, {
      lookup: () => assert.fail('looked up'),
      proxy: createCallbackProxy({ url: proxy, login, except: [] }),
      environment: { SSL_CERT_FILE: writeCertificateFile(t, certified.cert) },
    });
  const sender = senderVia(url, 'me:pw');
  assert.equal(await probe(sender, `http://hook.example:${port}/x`), true);
  assert.equal(await probe(sender, `https://hook.example:${port}/x`), true);
  assert.equal(await probe(sender, `https://other.example:${port}/x`), false, 'the certificate has another name');
  assert.deepEqual(requests, [`CONNECT hook.example:${port}`, `CONNECT other.example:${port}`]);
  assert.equal(await probe(senderVia(url, null), `https://hook.example:${port}/x`), false, 'no login');
  const withoutProxy = senderVia(`http://127.0.0.1:${await findClosedPort()}`, null);
  assert.equal(await probe(withoutProxy, `http://hook.example:${port}/x`), false);
});

test('loopback and the configured exceptions bypass the proxy', () => {
  const except = ['internal.example', '*.lan', '.corp', '10.0.0.0/8', 'fd00::/8', '192.0.2.7'];
  const { appliesTo } = createCallbackProxy({ url: 'http://proxy.example:3128', login: null, except });
  const direct =
    'internal.example Api.Internal.Example. a.lan lan b.corp 10.1.2.3 fd00::1 192.0.2.7 localhost a.localhost 127.0.0.1 ::1';
  for (const host of direct.split(' ')) assert.equal(appliesTo(host), false, host);
  for (const host of 'example notinternal.example 11.0.0.1 192.0.2.8 2001:db8::1'.split(' '))
    assert.ok(appliesTo(host), host);
});

test('an early connection is a tunnel through the proxy, which the callback then uses', async (t) => {
  const { requests, url } = await startProxy(t, 'me:pw');
  const certified = createSelfSigned('hook.example');
  const { port } = await listen(
    t,
    createTlsServer(certified, (_, response) => response.end()),
  );
  const sender = createTestSender(t, {
    lookup: () => assert.fail('looked up'),
    proxy: createCallbackProxy({ url, login: 'me:pw', except: [] }),
    environment: { SSL_CERT_FILE: writeCertificateFile(t, certified.cert) },
    limits: { earlyConnectionMsMax: 600_000 },
  });
  sender.connectEarly?.(`https://hook.example:${port}`, 1, 600_000);
  await until('the tunnel is requested', () => requests.length === 1);
  const outcome = await sendAndWait(sender, createCallbackRequest(`https://hook.example:${port}/`));
  assert.equal(outcome.kind === 'response' && outcome.status, 200);
  assert.deepEqual(requests, [`CONNECT hook.example:${port}`]);
});
