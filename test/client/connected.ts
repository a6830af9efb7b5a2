import type { TestContext } from 'node:test';
import { connect } from '../../src/client/client.ts';
import { startFakeNode } from '../cli/running.ts';
import { createTestServer } from '../http/serving.ts';

/** Connects the client to the real API. The node refuses the first `unwell` requests. */
export async function connected(t: TestContext, unwell = 0) {
  const api = createTestServer();
  let refused = 0;
  const node = await startFakeNode(t, async ({ method, url, headers, body }) => {
    if (refused < unwell) {
      refused += 1;
      return { status: 503, body: '{"code":"no_leader","status":503,"detail":"nobody leads"}' };
    }
    const passedOn = ['authorization', 'content-type', 'idempotency-key', 'if-match'].filter(
      (name) => headers[name] !== undefined,
    );
    const options = {
      ...(body === '' ? {} : { text: body }),
      headers: Object.fromEntries(passedOn.map((name) => [name, headers[name]])),
    };
    const told = await api.inject(method as 'GET', url, options);
    return { status: told.status, body: told.text, headers: told.headers as Record<string, string> };
  });
  return { api, node, xcron: connect({ url: node.url }) };
}
