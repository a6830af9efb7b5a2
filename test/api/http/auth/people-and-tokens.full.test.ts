import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import type { ApiRoute } from '../../../../src/api/http/route.ts';
import { GRANTS_BY_GROUP, type SignOnNode, startSignOnNode } from '../../../support/sign-on-node.ts';
import { ROOT_TOKEN } from '../../../support/tenant-node.ts';
import { createTestServer } from '../test-server.ts';
import { bearer, openRequest } from './sign-on-server.ts';

/** Resuming the cluster comes last. */
const routes = createTestServer().http.routes.toSorted(
  (a, b) => Number(a.id === 'resumeCluster') - Number(b.id === 'resumeCluster'),
);

/** Sends every route, about a new task of billing. Returns the status, error code and item count of each. */
async function sendEveryRoute(node: SignOnNode, token: string): Promise<readonly string[]> {
  const namespace = 'billing';
  const draft = { schedule: '0 0 1 1 *', callback: { url: node.target } };
  const { id } = await node.call<{ id: string }>(ROOT_TOKEN, 'POST', `/v1/namespaces/${namespace}/tasks`, draft);
  const values: Readonly<Record<string, string>> = { namespace, task_id: id, id, name: 'absent' };
  const bodyOf = (route: ApiRoute): object => (/^(?:create|put|update)Task/.test(route.id) ? draft : {});
  const outcomes: string[] = [];
  // The pause holds back manual runs, whose timing would make the two nodes differ.
  await node.call(ROOT_TOKEN, 'POST', '/v1/cluster/pause', {});
  for (const route of routes) {
    const path = route.path.replace(/\{(\w+)\}/g, (_, name: string) => values[name] ?? '9');
    const body = route.method === 'GET' ? undefined : bodyOf(route);
    const response = await openRequest(route.method, node.url + path, bearer(token), body);
    const isJson = response.headers['content-type']?.includes('json') === true;
    const { code = '', items } = isJson ? JSON.parse(await text(response)) : { items: undefined };
    response.destroy();
    const count = /\/tasks$/.test(path) ? items?.length : '';
    outcomes.push(`${route.method} ${route.path}: ${response.statusCode} ${code} ${count}`);
  }
  return outcomes;
}

for (const [group, grant] of Object.entries(GRANTS_BY_GROUP))
  test(`on every route, a member of ${group} gets what a token with the same grant gets`, async (t) => {
    const ofPerson = await startSignOnNode(t);
    const ofToken = await startSignOnNode(t);
    const token = await ofToken.createToken('same', grant);
    await ofPerson.createToken('same', grant);
    const expected = await sendEveryRoute(ofToken, token);
    assert.ok(expected.some((outcome) => outcome.includes(': 200')));
    assert.deepEqual(await sendEveryRoute(ofPerson, ofPerson.signIn(group)), expected);
  });
