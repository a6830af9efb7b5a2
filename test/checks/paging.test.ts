import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sendJson } from '../harness/client.ts';
import { openNatsCluster } from '../harness/nats-cluster.ts';
import { reservePort } from '../harness/ports.ts';
import { openSink } from '../harness/sink.ts';
import { waitFor } from '../harness/wait.ts';
import { startAlertmanager } from './paging/alertmanager.ts';
import { openPagers } from './paging/pagers.ts';
import { RULE_WINDOW, startPrometheus } from './paging/prometheus.ts';

const HAS_KNOWN_HEALTH = `xcron_schedule_health_known == 1 and xcron_schedule_health_known offset ${RULE_WINDOW} == 1`;

test('two teams each get one page, which only a recovery or a cancellation resolves', async (t) => {
  await using cleanup = new AsyncDisposableStack();
  const failingPaths = new Set(['/billing', '/search']);
  const target = await openSink(({ path }) => ({ status: failingPaths.has(path) ? 400 : 200, delayMs: 0 }));
  cleanup.defer(() => target.close());
  const cluster = await openNatsCluster(['n1', 'n2', 'n3']);
  cleanup.defer(() => cluster.close());
  const pagers = await openPagers(cleanup);
  const restartPort = await reservePort();
  const addresses = [...[...cluster.nodes.values()].map(({ url }) => new URL(url).host), `127.0.0.1:${restartPort}`];
  const prometheus = await startPrometheus(cleanup, addresses, await startAlertmanager(cleanup, pagers));

  async function send(method: string, path: string, body?: object): Promise<string> {
    const { url } = cluster.node(await cluster.leader());
    return (await sendJson<{ id: string }>(method, `${url}/v1/namespaces/${path}`, body)).id;
  }
  const createSchedule = (team: string, name: string): Promise<string> =>
    send('POST', `${team}/tasks`, { name, schedule: '*/2 * * * * *', callback: { url: `${target.url}/${team}` } });
  const listMessages = (): readonly string[] => pagers.messages.map(({ key, action }) => `${key} ${action}`);
  const waitForMessages = (count: number): Promise<boolean> =>
    waitFor(
      () => pagers.messages.length >= count,
      () => listMessages().join(', '),
    );

  const billing = await createSchedule('billing', 'close-books');
  const search = await createSchedule('search', 'reindex');
  await waitForMessages(2);
  assert.deepEqual(listMessages().toSorted(), ['billing trigger', 'search trigger']);

  await send('PATCH', `billing/tasks/${billing}`, { name: 'close-ledger' });
  await prometheus.waitUntil('xcron_schedule_unhealthy{task="close-ledger"}');

  // The second loss costs the quorum, and lasts far longer than the rule's range.
  const leader = await cluster.leader();
  await cluster.kill(leader, 'SIGKILL');
  const successor = await cluster.leader();
  const { host } = new URL(cluster.node(successor).url);
  await prometheus.waitUntil(`${HAS_KNOWN_HEALTH} and up{instance="${host}"}`);
  await cluster.kill(successor, 'SIGKILL');
  await prometheus.waitUntil('absent_over_time(xcron_schedule_unhealthy[15s])');
  await cluster.start(successor, ['--http-port', String(restartPort)]);
  await prometheus.waitUntil(HAS_KNOWN_HEALTH);
  assert.deepEqual(listMessages().slice(2), []);

  failingPaths.delete('/billing');
  await waitForMessages(3);
  assert.deepEqual(listMessages().slice(2), ['billing resolve']);
  await send('DELETE', `search/tasks/${search}`);
  await waitForMessages(4);
  assert.deepEqual(listMessages().slice(2), ['billing resolve', 'search resolve']);

  for (const message of pagers.messages) t.diagnostic(JSON.stringify(message));
  for (const [team, name] of Object.entries({ billing: 'close-books', search: 'reindex' })) {
    const [trigger, resolution] = pagers.messages.filter(({ key }) => key === team);
    assert.ok(trigger?.title?.includes(name), trigger?.title);
    assert.equal(resolution?.incident, trigger?.incident);
  }
});
