import type { TestContext } from 'node:test';
import { createTestServer } from '../http/serving.ts';
import { fakeNode } from './running.ts';

/** The real API, with a node in memory behind it. */
export async function nodeHere(context: TestContext) {
  const api = createTestServer();
  const { url } = await fakeNode(context, async ({ method, url: path, headers, body }) => {
    const type = headers['content-type'];
    const sent = { text: body, ...(type === undefined ? {} : { headers: { 'content-type': type } }) };
    const told = await api.inject(method as 'GET', path, body === '' ? {} : sent);
    return { status: told.status, body: told.text };
  });
  return { api, url };
}
