import assert from 'node:assert/strict';
import type { OutgoingHttpHeaders } from 'node:http';
import { tmpdir } from 'node:os';
import { pino } from 'pino';
import type { HostProcessControls, LogLevel } from '../../../src/api/admin/operation.ts';
import { ERROR_CATALOGUE, type ErrorCode } from '../../../src/api/http/responses/error-catalogue.ts';
import { createHttpServer, type HttpServer, type HttpServerOptions } from '../../../src/api/http/server.ts';
import { checkCallbackHeaders } from '../../../src/node/delivery/http/callback-headers.ts';
import { checkCallbackUrl } from '../../../src/node/delivery/http/callback-url.ts';
import { parseCidrs } from '../../../src/node/delivery/http/connections/ssrf-guard.ts';
import type { CallbackRules } from '../../../src/node/delivery/validate-callback.ts';
import { createFakeNode, type FakeNode } from './fake-node.ts';
import { createManualClock, type ManualClock } from './manual-clock.ts';

/** An HTTP server backed by the fake node. Requests are injected without a socket. */
export interface TestServer {
  readonly http: HttpServer;
  readonly node: FakeNode;
  readonly clock: ManualClock;
  /** All log lines that the server has written. */
  readonly log: string[];
  inject(method: Method, url: string, options?: InjectOptions): Promise<TestResponse>;
}

type Method = 'GET' | 'POST' | 'PATCH' | 'DELETE' | 'PUT' | 'OPTIONS' | 'HEAD' | 'QUERY';

export interface InjectOptions {
  readonly headers?: OutgoingHttpHeaders;
  /** A raw body, sent unchanged. Its content type is JSON unless `headers` sets another. */
  readonly text?: string | Buffer;
  readonly json?: unknown;
}

export interface TestResponse {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  readonly text: string;
  readonly json: unknown;
}

const empty = (() => {
  const parsed = parseCidrs([]);
  if (!parsed.ok) throw new Error(parsed.error.message);
  return parsed.value;
})();

/** The real SSRF guard, with the defaults of a node on loopback port 8000. */
const callbackRules: CallbackRules = {
  validateUrl(url) {
    const own = [{ host: '127.0.0.1', port: 8000 }];
    const rules = { allowLoopback: true, allow: empty, deny: empty, own, localAddresses: [] };
    const checked = checkCallbackUrl(url, rules);
    return checked.ok ? null : checked.error.message;
  },
  validateHeaders(headers) {
    const checked = checkCallbackHeaders(headers);
    return checked.ok ? [] : checked.error;
  },
  validateSignature: (name) => (name === 'absent' ? 'secret "absent" does not exist' : null),
};

/** Fake host controls that support only the log level. */
function hostControls(): HostProcessControls {
  let level: LogLevel = 'info';
  return {
    logLevel: () => level,
    setLogLevel: (next) => {
      level = next;
    },
  };
}

export function createTestServer(options: Partial<HttpServerOptions> = {}): TestServer {
  const clock = createManualClock();
  const node = createFakeNode(clock);
  const log: string[] = [];
  const logger = pino({ level: 'trace' }, { write: (line) => void log.push(line) });
  const http = createHttpServer({
    node,
    callbackRules,
    token: null,
    logger,
    host: hostControls(),
    clock,
    defaults: { timezone: 'UTC' },
    version: '0.0.0-test',
    dataDirectory: tmpdir(),
    ...options,
  });
  return {
    http,
    node,
    clock,
    log,
    async inject(method, url, { headers = {}, text, json } = {}) {
      const payload = json === undefined ? text : JSON.stringify(json);
      const typed = payload === undefined ? headers : { 'content-type': 'application/json', ...headers };
      const response = await http.inject({
        method,
        url,
        headers: typed,
        ...(payload === undefined ? {} : { payload }),
      });
      const isJson = /json/.test(String(response.headers['content-type']));
      return {
        status: response.statusCode,
        headers: response.headers,
        text: response.payload,
        json: isJson && response.payload !== '' ? JSON.parse(response.payload) : null,
      };
    },
  };
}

/** Returns the JSON body of a response as a record. */
export const jsonBodyOf = (response: TestResponse): Readonly<Record<string, unknown>> =>
  response.json as Record<string, unknown>;

const EXCERPT_CHARS_MAX = 1_000;
const excerpt = ({ text }: TestResponse): string => text.slice(0, EXCERPT_CHARS_MAX);

export function assertProblem(response: TestResponse, code: ErrorCode, path?: string, message?: RegExp): void {
  const problem = jsonBodyOf(response) as {
    readonly errors: readonly { readonly path: string; readonly message: string }[];
  };
  const { status, title } = ERROR_CATALOGUE[code];
  assert.equal(response.headers['content-type'], 'application/problem+json; charset=utf-8', excerpt(response));
  const { type, title: actualTitle, status: actualStatus, code: actualCode } = jsonBodyOf(response);
  assert.deepEqual(
    { http: response.status, type, title: actualTitle, status: actualStatus, code: actualCode },
    { http: status, type: `urn:xcron:error:${code}`, title, status, code },
    excerpt(response),
  );
  if (path === undefined) return;
  const found = problem.errors.find((error) => error.path === path);
  assert.ok(found, `no error at ${path} in ${excerpt(response)}`);
  if (message !== undefined) assert.match(found.message, message);
}

export function assertEnvelope(response: TestResponse, number: number, message?: RegExp): void {
  assert.equal(response.status, 200, excerpt(response));
  const { uuid, code, message: actualMessage } = jsonBodyOf(response);
  assert.match(String(uuid), /^[0-9a-f]{8}-(?:[0-9a-f]{4}-){3}[0-9a-f]{12}$/);
  assert.equal(code, number, excerpt(response));
  if (message !== undefined) assert.match(String(actualMessage), message);
}
