import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { EMPTY_META } from '../../../src/tasks/entities.ts';
import { recordOperationRequest } from '../../../src/tasks/evolve/evolve-cluster.ts';
import {
  AUDIT_LOG_RECORDS_MAX,
  FORMER_TENANT_AUDIT_RECORDS_MAX,
  TENANT_AUDIT_RECORDS_MAX,
} from '../../../src/tasks/limits.ts';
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

test("a person's calendar changes evict no record of the cluster", async (t) => {
  const { call, createToken, signIn } = await startSignOnNode(t);
  await createToken('ops', { role: 'operator' });
  const person = signIn('billing');
  for (let count = 0; count <= AUDIT_LOG_RECORDS_MAX; count += 1)
    await call(person, 'PUT', '/v1/namespaces/billing/calendars/days', [`2027-06-0${1 + (count % 2)}`]);
  const { items } = await call<{ items: { by: string }[] }>(ROOT_TOKEN, 'GET', '/v1/cluster/audit');
  assert.deepEqual([items[0]?.by, items.at(-1)?.by], ['user:ada@example.com', 'token']);
});

test('namespaces without a token share a limited part of the audit log', () => {
  let meta = EMPTY_META;
  for (let count = 0; count <= FORMER_TENANT_AUDIT_RECORDS_MAX; count += 1) {
    const operation = { type: 'remove-calendar', name: `n${count}/days` } as const;
    const event = {
      type: 'OperationRequested',
      requestId: `${count}` as CommandId,
      operation,
      tenant: `n${count}`,
    } as const;
    meta = recordOperationRequest(meta, event, 'token:gone', count);
  }
  assert.deepEqual([meta.operations?.length, meta.operations?.[0]?.tenant], [FORMER_TENANT_AUDIT_RECORDS_MAX, 'n1']);
});

for (const [level, tenant] of [
  [9, undefined],
  [10, 'mail'],
] as const)
  test(`at feature level ${level}, the tenant of an audit record is ${tenant} on every member`, async () => {
    const clock = createManualClock(Date.UTC(2027, 0, 1));
    const cluster = startMemoryCluster(['n1', 'n2', 'n3'], clock, undefined, level);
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
        [undefined, tenant],
      );
    for (const node of cluster.nodes()) node.kill();
    await clock.advance(0);
  });
