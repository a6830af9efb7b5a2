import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { readCertificate } from '../../../../src/api/http/connections/certificates.ts';
import type { ConnectionLimits } from '../../../../src/api/http/limits.ts';
import { createTemporaryDirectory } from '../../../cli/cli-harness.ts';
import { waitFor } from '../../../harness/wait.ts';
import { createSelfSigned } from '../../../node/delivery/http/self-signed.ts';
import { createTestServer } from '../test-server.ts';

/** An error that is written directly to a socket is never the response to a request that takes effect. */

const BODY = '{"schedule":"@daily","callback":{"url":"https://example.com/"}}';
const POST = `POST /v1/tasks HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${BODY.length}\r\n\r\n${BODY}`;
const CUTS = { head: 20, body: POST.length - 5 };

function createCertificate(t: TestContext) {
  const directory = createTemporaryDirectory(t);
  const files = { cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem') };
  const { cert, key } = createSelfSigned('localhost');
  writeFileSync(files.cert, cert);
  writeFileSync(files.key, key);
  return readCertificate(files).value;
}

async function start(t: TestContext, scheme: string, limits: Partial<ConnectionLimits> = {}) {
  const certificate = scheme === 'https' ? createCertificate(t) : null;
  // The tests raise the timeouts themselves.
  const connectionLimits = { headMs: 300_000, requestMs: 300_000, ...limits };
  const { http, node } = createTestServer({ certificate, connectionLimits });
  const { port } = await http.listen('127.0.0.1', 0);
  const clients: Socket[] = [];
  t.after(() => {
    for (const client of clients) client.destroy();
    return http.close();
  });

  function open() {
    const address = { host: '127.0.0.1', port };
    const socket = certificate === null ? connect(address) : connectTls({ ...address, rejectUnauthorized: false });
    clients.push(socket);
    let text = '';
    socket.setNoDelay(true).on('error', () => {});
    socket.on('data', (chunk) => {
      text += chunk;
    });
    return {
      socket,
      closed: new Promise((resolve) => socket.once('close', resolve)),
      statuses: () => [...text.matchAll(/HTTP\/1\.1 (\d+) /g)].map(([, status]) => Number(status)),
    };
  }

  /** Opens a connection that node:http serves, and returns both of its ends. */
  async function openServed() {
    const started = Promise.withResolvers<{ socket: Socket }>();
    subscribe('http.server.request.start', started.resolve);
    const client = open();
    client.socket.write('GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n');
    await once(client.socket, 'data');
    unsubscribe('http.server.request.start', started.resolve);
    const { socket: accepted } = await started.promise;
    async function deliver(text: string): Promise<void> {
      const expectedBytes = accepted.bytesRead + text.length;
      client.socket.write(text);
      await waitFor(
        () => accepted.bytesRead >= expectedBytes || accepted.destroyed,
        () => 'the bytes did not arrive',
      );
    }
    /** Does what the timer of node:http does (`onRequestTimeout` in lib/_http_server.js). */
    const timeOut = () => accepted.server.emit('clientError', { code: 'ERR_HTTP_REQUEST_TIMEOUT' }, accepted);
    return { ...client, deliver, timeOut };
  }

  /** Delays every write until `release` is called. */
  function holdWrites() {
    const { promise, resolve: release } = Promise.withResolvers<void>();
    const { submit } = node;
    const { mock } = t.mock.method(node, 'submit', (...args) => promise.then(() => submit(...args)));
    return { release, count: () => mock.callCount() };
  }
  return { node, open, openServed, holdWrites };
}

for (const scheme of ['http', 'https']) {
  for (const [part, cut] of Object.entries(CUTS)) {
    test(`${scheme}: a request is served if the rest of its ${part} is unread when the timeout fires`, async (t) => {
      const { node, openServed } = await start(t, scheme);
      const client = await openServed();
      await client.deliver(POST.slice(0, cut));
      // As after a stall, a timer runs first, and the socket is read next.
      await new Promise((resolve) =>
        setTimeout(() => {
          client.socket.write(POST.slice(cut));
          resolve(client.timeOut());
        }),
      );
      await waitFor(
        () => client.statuses().length === 2,
        () => 'the response did not arrive',
      );
      assert.deepEqual([client.statuses(), node.tasks.size], [[200, 201], 1]);
    });

    test(`${scheme}: a request that gets a 408 is not executed when the rest of its ${part} arrives`, async (t) => {
      const { node, openServed, holdWrites } = await start(t, scheme);
      const client = await openServed();
      const { release, count } = holdWrites();
      // The pending response keeps the connection open after the timeout.
      await client.deliver(POST + POST.slice(0, cut));
      await waitFor(
        () => count() === 1,
        () => 'the first write did not arrive',
      );
      client.timeOut();
      await nextTurn();
      await client.deliver(POST.slice(cut) + POST);
      release();
      await client.closed;
      assert.deepEqual([client.statuses(), node.tasks.size], [[200, 201, 408], 1]);
    });
  }

  test(`${scheme}: a request on a connection above the limit is not executed`, async (t) => {
    const { node, open, holdWrites } = await start(t, scheme, { openMax: 1 });
    const { release, count } = holdWrites();
    const busy = open();
    busy.socket.write(POST);
    await waitFor(
      () => count() === 1,
      () => 'the first write did not arrive',
    );
    const excess = open();
    excess.socket.write(POST);
    await excess.closed;
    release();
    await waitFor(
      () => busy.statuses().length === 1,
      () => 'the response did not arrive',
    );
    assert.deepEqual([excess.statuses(), count(), node.tasks.size], [[503], 1, 1]);
  });
}
