import type { TestContext } from 'node:test';
import { connect } from '../../src/client/client.ts';
import { createTestServer } from '../api/http/test-server.ts';
import { startFakeNode } from '../cli/cli-harness.ts';

/** Connects a client to the real API through a proxy that rejects the first `failuresFirst` requests with 503. */
export async function connectTestClient(t: TestContext, failuresFirst = 0) {
  const api = createTestServer();
  let refused = 0;
  const node = await startFakeNode(t, async ({ method, url, headers, body }) => {
    if (refused < failuresFirst) {
      refused += 1;
      return { status: 503, body: '{"code":"no_leader","status":503,"detail":"there is no leader"}' };
    }
    const forwarded = ['authorization', 'content-type', 'idempotency-key', 'if-match'].filter(
      (name) => headers[name] !== undefined,
    );
    const options = {
      ...(body === '' ? {} : { text: body }),
      headers: Object.fromEntries(forwarded.map((name) => [name, headers[name]])),
    };
    const response = await api.inject(method as 'GET', url, options);
    return { status: response.status, body: response.text, headers: response.headers as Record<string, string> };
  });
  return { api, node, xcron: connect({ url: node.url }) };
}
