import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { EMPTY_META } from '../../../src/tasks/entities.ts';
import { recordOperationRequest } from '../../../src/tasks/evolve/evolve-cluster.ts';
import {
  AUDIT_LOG_RECORDS_MAX,
  FORMER_TENANT_AUDIT_RECORDS_MAX,
  PEOPLE_AUDIT_RECORDS_MAX,
  TENANT_AUDIT_RECORDS_MAX,
} from '../../../src/tasks/limits.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import { APPLIES_SINCE } from '../../../src/tasks/log/old-entries/rules.ts';
import { startMemoryCluster } from '../../harness/memory-cluster.ts';
import { createManualClock } from '../../sim/year/manual-clock.ts';
import { startSignOnNode } from '../../support/sign-on-node.ts';
import { ROOT_TOKEN, startTenantNode } from '../../support/tenant-node.ts';

test("a tenant's operations evict only its own from the audit log", async (t) => {
  const { call, createToken } = await startTenantNode(t);
  const mail = await createToken('mail', { namespace: 'mail' });
  const billing = await createToken('billing', { namespace: 'billing' });
  await call(billing, 'PUT', '/v1/namespaces/billing/calendars/days', ['2027-05-01']);
  await call(ROOT_TOKEN, 'PUT', '/v1/namespaces/mail/calendars/days', ['2027-05-01']);
  for (let count = 0; count <= AUDIT_LOG_RECORDS_MAX; count += 1)
    await call(mail, 'PUT', '/v1/namespaces/mail/calendars/days', [`2027-06-0${1 + (count % 2)}`]);
  const readCallers = async (token: string) =>
    (await call<{ items: { by: string }[] }>(token, 'GET', '/v1/cluster/audit')).items.map(({ by }) => by);
  const ofMail = [...Array<string>(TENANT_AUDIT_RECORDS_MAX).fill('token:mail'), 'token'];
  assert.deepEqual(await readCallers(ROOT_TOKEN), [...ofMail, 'token:billing', 'token', 'token']);
  assert.deepEqual(await readCallers(mail), ofMail);
  assert.deepEqual(await readCallers(billing), ['token:billing']);
  assert.deepEqual(await readCallers(await createToken('tagged', { tags: ['reports'] })), []);
});

test("a person's calendar changes evict no record of the cluster or of another team", async (t) => {
  const { call, createToken, signIn } = await startSignOnNode(t);
  await createToken('ops', { role: 'operator' });
  await call(signIn('search'), 'PUT', '/v1/namespaces/search/calendars/days', ['2027-05-01']);
  const person = signIn('billing');
  for (let count = 0; count <= AUDIT_LOG_RECORDS_MAX; count += 1)
    await call(person, 'PUT', '/v1/namespaces/billing/calendars/days', [`2027-06-0${1 + (count % 2)}`]);
  const { items } = await call<{ items: { by: string }[] }>(ROOT_TOKEN, 'GET', '/v1/cluster/audit');
  assert.deepEqual([items[0]?.by, items.at(-1)?.by], ['user:ada@example.com', 'token']);
  const ofSearch = await call<{ items: unknown[] }>(signIn('search'), 'GET', '/v1/cluster/audit');
  assert.equal(ofSearch.items.length, 1);
});

/** Records a calendar change in each of the namespaces, and returns the tenants of the retained records. */
function listRetainedTenants(tenants: readonly string[], by: string, version = ENTRY_VERSION): readonly unknown[] {
  let meta = EMPTY_META;
  for (const [atMs, tenant] of tenants.entries()) {
    const operation = { type: 'remove-calendar', name: `${tenant}/days` } as const;
    const event = { type: 'OperationRequested', requestId: `${atMs}` as CommandId, operation, tenant } as const;
    meta = recordOperationRequest(meta, event, { by, atMs, version });
  }
  return (meta.operations ?? []).map(({ tenant }) => tenant);
}

for (const [owners, by, limit] of [
  ['namespaces without a token', 'token:gone', FORMER_TENANT_AUDIT_RECORDS_MAX],
  ['the people of all namespaces', 'user:ada', PEOPLE_AUDIT_RECORDS_MAX],
] as const)
  test(`${owners} share a limited part of the audit log`, () => {
    const tenants = Array.from({ length: limit + 1 }, (_, count) => `n${count}`);
    assert.deepEqual(listRetainedTenants(tenants, by), tenants.slice(1));
  });

test('an entry of an older version trims the records of people as the release that stored it did', () => {
  const flood = Array<string>(FORMER_TENANT_AUDIT_RECORDS_MAX).fill('billing');
  assert.deepEqual(listRetainedTenants(['search', ...flood], 'user:ada', APPLIES_SINCE.teamAudit - 1), flood);
});

test('the audit record of a token names its tenant on every member', async () => {
  const clock = createManualClock(Date.UTC(2027, 0, 1));
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], clock);
  while (cluster.leader() === undefined) await clock.advance(100);
  for (const [by, operation] of [
    ['token', { type: 'create-token', name: 'ci', hash: 'a'.repeat(64), role: 'editor', namespace: 'mail' }],
    ['token:ci', { type: 'set-limit', name: 'any', limit: { concurrency: 1 } }],
  ] as const) {
    const outcome = cluster.leader()?.node.operate(operation, { by }, null);
    await clock.advance(5_000);
    assert.equal((await outcome)?.outcome, 'done');
  }
  for (const { node } of cluster.nodes())
    assert.deepEqual(
      node.view('operations').map((record) => record.tenant),
      [undefined, 'mail'],
    );
  for (const node of cluster.nodes()) node.kill();
  await clock.advance(0);
});
