import type { TestContext } from 'node:test';
import { createTestServer } from '../api/http/test-server.ts';
import { startFakeNode } from './cli-harness.ts';

/** Serves the real HTTP API on a local port, backed by an in-memory node. */
export async function startInMemoryNode(context: TestContext) {
  const api = createTestServer();
  const { url } = await startFakeNode(context, async ({ method, url: path, headers, bytes }) => {
    const type = headers['content-type'];
    const sent = { text: bytes, ...(type === undefined ? {} : { headers: { 'content-type': type } }) };
    const response = await api.inject(method as 'GET', path, bytes.length === 0 ? {} : sent);
    return { status: response.status, body: response.text };
  });
  return { api, url };
}
