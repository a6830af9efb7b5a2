import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { createServer, request as httpRequest, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';

export const ROOT_TOKEN = 'token-of-the-root';
/** An event stream is read up to the first event that contains this text. */
export const LAST_EVENT_MARKER = 'last-event';

export interface TenantRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

/**
 * Starts a real node with a secrets directory and the operator's alert URLs, and a target that records its requests.
 * The target echoes the `x-key` header, and responds with 404 to paths that contain `fail`.
 */
export async function startTenantNode(
  t: TestContext,
  secretFiles: Readonly<Record<string, string>> = {},
  extraSettings: Readonly<Record<string, string>> = {},
) {
  const secretsDir = mkdtempSync(join(tmpdir(), 'xcron-tenant-secrets-'));
  for (const [name, value] of Object.entries(secretFiles)) {
    mkdirSync(dirname(join(secretsDir, name)), { recursive: true });
    writeFileSync(join(secretsDir, name), value);
  }
  const received: { readonly url: string; readonly headers: IncomingHttpHeaders }[] = [];
  const server = createServer(({ url = '', headers }, response) => {
    received.push({ url, headers });
    response.writeHead(url.includes('fail') ? 404 : 200).end(headers['x-key']);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const target = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const clock = movableClock('2027-01-04T00:00:00Z');
  const alertUrl = `${target}/fail/opsmarker-hook`;
  const settings = { secrets_dir: secretsDir, on_failure_url: alertUrl, on_target_url: alertUrl, ...extraSettings };
  const node = await startNode({ clock, token: ROOT_TOKEN, settings, log: () => {} });
  t.after(async () => {
    await node.stop();
    server.close().closeAllConnections();
    removeOwn(secretsDir);
  });

  const send = (token: string, request: TenantRequest) => sendRequest(node.url, token, request);
  /** Sends a request that must succeed, and returns its parsed body. */
  async function call<T>(token: string, method: string, path: string, body?: unknown): Promise<T> {
    const { status, text } = await send(token, { method, path, body });
    assert.ok(status < 300, `${method} ${path}: ${text}`);
    return JSON.parse(text);
  }
  const createToken = async (name: string, grant: object): Promise<string> =>
    (await call<{ token: string }>(ROOT_TOKEN, 'POST', '/v1/tokens', { name, role: 'editor', ...grant })).token;
  return { url: node.url, clock, target, received, secretsDir, send, call, createToken };
}

export type TenantNode = Awaited<ReturnType<typeof startTenantNode>>;

function sendRequest(url: string, token: string, { method, path, body, headers }: TenantRequest) {
  const payload = body === undefined ? '' : JSON.stringify(body);
  const content =
    payload === '' ? {} : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(payload) };
  return new Promise<{ readonly status: number; readonly text: string }>((resolve, reject) => {
    const request = httpRequest(url + path, {
      method,
      agent: false,
      signal: AbortSignal.timeout(60_000),
      headers: { ...headers, ...content, authorization: `Bearer ${token}` },
    });
    request.on('error', (cause) => reject(new Error(`${method} ${path} failed`, { cause })));
    request.on('response', (response) => {
      const { statusCode: status = 0 } = response;
      const isStream = response.headers['content-type']?.startsWith('text/event-stream') === true;
      let text = '';
      response.setEncoding('utf8').on('error', reject);
      response.on('end', () => resolve({ status, text }));
      response.on('data', (chunk: string) => {
        text += chunk;
        if (!isStream || !text.includes(LAST_EVENT_MARKER)) return;
        resolve({ status, text });
        request.destroy();
      });
    });
    request.end(payload);
  });
}
