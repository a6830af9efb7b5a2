import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCliInProcess, startFakeNode } from '../../cli/cli-harness.ts';
import { createHost, throughProxy } from '../../sim/hanging/host-model.ts';
import { onceAt, SendingCluster } from '../../sim/hanging/sending-cluster.ts';

const HOST = 'http://app.test';
const DUE_S = 5;

const create = (cluster, respond, { dueS = DUE_S, fields = undefined } = {}) =>
  cluster.create({ route: `${HOST}/remind`, schedule: onceAt(dueS), respond, fields });
const after = (seconds) => () => ({ status: 200, afterMs: seconds * 1_000 });

for (const [title, fields, others, expectedS] of [
  [
    'restarts at each slow response to an earlier request',
    undefined,
    [
      [0, 20],
      [0, 45],
    ],
    645,
  ],
  ['is exact if it was set to 30s', { timeout: '30s' }, [[0, 20]], 30],
  ['is exact with any other value', { timeout: '31s' }, [[0, 20]], 31],
  ['ignores prompt responses', undefined, [[0, 14]], 600],
  ['ignores slow responses to later requests', undefined, [[5, 20]], 600],
  [
    'restarts although a later request has had a prompt response, which a second backend may have sent',
    undefined,
    [
      [0, 20],
      [5, 1],
    ],
    620,
  ],
])
  test(`the timeout of a one-time request ${title}`, async () => {
    const cluster = new SendingCluster();
    for (const [laterS, workS] of others) await create(cluster, after(workS), { dueS: DUE_S + laterS });
    const requests = await create(cluster, () => null, { fields });
    await cluster.runUntil(DUE_S + expectedS + 5);
    assert.equal(Math.round((requests[0].endedAtMs - requests[0].startedAtMs) / 1_000), expectedS);
  });

test('lowered slots are listed with the command that overrides them, until it has', async (t) => {
  const cluster = new SendingCluster();
  const work = createHost({ workers: 1 }, cluster, DUE_S);
  for (let task = 0; task < 40; task++) await create(cluster, () => throughProxy({ proxyS: 60 }, work(9_000)));
  const readLowered = async () => {
    const lists = [await cluster.read('/v1/targets'), await cluster.read(`/v1/targets/stats?target=${HOST}`)];
    return lists.map(({ items }) => items.find(({ target }) => target === HOST).lowered_concurrency);
  };
  await cluster.runUntil(DUE_S + 65);
  assert.deepEqual(await readLowered(), [4, 4]);

  const body = JSON.stringify(await cluster.read('/v1/targets'));
  const node = await startFakeNode(t, () => ({ status: 200, body }));
  const { out, err } = await runCliInProcess(['target', 'list', '--server', node.url]);
  assert.match(out, /^http:\/\/app\.test .* 4 \(lowered\)/m);
  assert.match(err, /xcron target set ORIGIN --concurrency N/);

  await cluster.operate({ type: 'set-target', target: HOST, concurrency: 8 });
  assert.deepEqual(await readLowered(), [undefined, undefined]);
});

for (const proxyS of [undefined, 60])
  test(`an instant 404 does not hide a queue ${proxyS ? 'behind a proxy' : 'from the timeouts'}`, async () => {
    const cluster = new SendingCluster();
    const work = createHost({ workers: 1 }, cluster, DUE_S);
    const batch = [];
    while (batch.length < 40) batch.push(await create(cluster, () => throughProxy({ proxyS }, work(9_000))));
    await create(cluster, () => ({ status: 404, afterMs: 2 }), { dueS: DUE_S + 5 });
    await cluster.runUntil(DUE_S + 80);
    const open = batch.flat().filter(({ endedAtMs }) => endedAtMs === null);
    if (proxyS) assert.ok(open.length <= 4, `${open.length} open requests`);
    else assert.equal(batch.flat().length, 40);
  });

test('the leader also lowers the slots for tasks that report their completion', async () => {
  const cluster = new SendingCluster();
  for (const workS of [5, 25]) await create(cluster, after(workS));
  await create(cluster, () => ({ status: 504, afterMs: 29_000 }), { fields: { completion: 'report' } });
  await cluster.runUntil(DUE_S + 31);
  assert.equal((await cluster.read('/v1/targets')).items[0]?.lowered_concurrency, 57);
});
