import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { Agent, getGlobalDispatcher, setGlobalDispatcher } from 'undici';
import { ADMIN_OPERATIONS } from '../../../src/api/admin/operations.ts';
import { createApiClient } from '../../../src/cli/client/api-client.ts';
import { addClusterCommands, runAdminOperation } from '../../../src/cli/cluster/cluster-commands.ts';
import { FailoverServerList } from '../../../src/cli/cluster/events.ts';
import { createSelfSigned } from '../../node/delivery/http/self-signed.ts';
import { type FakeResponse, problemResponse, runCliInProcess, startFakeNode } from '../cli-harness.ts';

const ok = (json: object): FakeResponse => ({ status: 200, body: JSON.stringify(json) });

test('CLI commands and admin operations correspond one to one', () => {
  const program = new Command();
  addClusterCommands(program, async () => {});
  const commands = program.commands[0]?.commands.map((command) => command.name()) ?? [];
  // These three operations are exposed as `xcron target set`, `list` and `retry`. `init` needs no node.
  assert.deepEqual(
    [...commands, 'set-target', 'targets', 'retry-target'].toSorted(),
    [...ADMIN_OPERATIONS.map(({ name }) => name), 'init'].toSorted(),
  );
});

test('xcron cluster commands send the matching API request and print the result', async (t) => {
  const node = await startFakeNode(t, () => ok({ changed: true }));
  const server = ['--server', node.url];
  for (const [args, path, body] of [
    [['pause'], '/v1/cluster/pause', {}],
    [['drain', 'n2', '--accept-no-sender'], '/v1/cluster/drain', { node_id: 'n2', accept_no_sender: true }],
    [['remove', 'n2'], '/v1/cluster/remove', { node_id: 'n2' }],
    [['transfer'], '/v1/cluster/transfer', {}],
    [['transfer', 'n3'], '/v1/cluster/transfer', { node_id: 'n3' }],
    [
      ['add', 'n4', '--instance', 'i4', '--kind', 'worker'],
      '/v1/cluster/add',
      { node_id: 'n4', instance: 'i4', kind: 'worker' },
    ],
    [
      ['set-retention', '--runs', '5', '--age', 'default', '--dead-letters', '14d'],
      '/v1/cluster/set-retention',
      { runs: 5, age: null, dead_letters: '14d' },
    ],
    [['trace', 'off'], '/v1/cluster/trace', { on: false }],
  ] as const) {
    const { code, out } = await runCliInProcess(['cluster', ...args, ...server]);
    const request = node.requests.at(-1);
    assert.deepEqual([code, request?.method, request?.url], [0, 'POST', path]);
    assert.deepEqual(JSON.parse(request?.body ?? ''), body);
    assert.match(out, new RegExp(`^${args[0]}: done`));
  }
});

test('xcron cluster prints a warning from the response to stderr', async (t) => {
  const node = await startFakeNode(t, () => ok({ changed: true, warning: 'n4 does not respond' }));
  const { code, out, err } = await runCliInProcess(['cluster', 'add', 'n4', '--instance', 'i4', '--server', node.url]);
  assert.deepEqual([code, out, err], [0, 'add: done', 'xcron: n4 does not respond']);
});

test('xcron cluster audit prints a table of operations and their outcomes', async (t) => {
  const record = { at: '2027-01-01T00:00:00.000Z', by: 'token', details: { node_id: 'n2' } };
  const items = [
    { ...record, operation: 'promote-member', outcome: 'refused', reason: 'it has not caught up' },
    { ...record, operation: 'drain-node', outcome: 'done', reason: null },
    { ...record, operation: 'remove-member', outcome: null, reason: null },
  ];
  const node = await startFakeNode(t, () => ok({ items }));
  const { out } = await runCliInProcess(['cluster', 'audit', '--server', node.url]);
  assert.match(out, /promote-member +refused: it has not caught up +\{"node_id":"n2"\}/);
  assert.match(out, /drain-node +done /);
  assert.match(out, /remove-member +unknown /);
});

test('with --node, the CLI sends a node-local admin operation to the URL that the named node advertises', async (t) => {
  const other = await startFakeNode(t, () => ok({ node_id: 'n2', audited: true, level: 'debug', before: 'info' }));
  const first = await startFakeNode(t, () =>
    ok({ node_id: 'n1', members: [{ node_id: 'n2', http_url: other.url }, { node_id: 'n3' }] }),
  );
  const level = ['cluster', 'log-level', 'debug', '--server', first.url];
  const { code, out } = await runCliInProcess([...level, '--node', 'n2']);
  assert.deepEqual([code, out], [0, 'log-level: done  node_id=n2  audited=true  level=debug  before=info']);
  assert.deepEqual(JSON.parse(other.requests[0]?.body ?? ''), { level: 'debug', node_id: 'n2' });
  const unknown = await runCliInProcess([...level, '--node', 'n3']);
  assert.deepEqual(
    [unknown.code, unknown.err],
    [1, 'xcron: n3 does not report its HTTP address: connect to that node directly with --server URL'],
  );
});

test('the CLI never forwards an HTTPS request or its API token to a node that advertises a plain HTTP URL', async (t) => {
  const tls = createSelfSigned('localhost');
  const before = getGlobalDispatcher();
  const trustingAgent = new Agent({ connect: { ca: tls.cert } });
  setGlobalDispatcher(trustingAgent);
  t.after(() => {
    setGlobalDispatcher(before);
    return trustingAgent.destroy();
  });
  const plain = await startFakeNode(t, () => ok({ node_id: 'n2' }));
  const secure = await startFakeNode(t, () => ok({ node_id: 'n3' }), tls);
  const proxy = await startFakeNode(
    t,
    () =>
      ok({
        node_id: 'n1',
        members: [
          { node_id: 'n2', http_url: plain.url },
          { node_id: 'n3', http_url: secure.url },
        ],
      }),
    tls,
  );
  const backup = (node: string) =>
    runCliInProcess(['cluster', 'backup', '--server', proxy.url, '--node', node], { XCRON_API_TOKEN: 'sesame' });
  const { code, err } = await backup('n2');
  assert.deepEqual([code, plain.requests], [1, []]);
  assert.match(err, /^xcron: n2 is at http:.* connect to that node directly with --server URL$/);
  assert.equal((await backup('n3')).code, 0);
  assert.equal(secure.requests[0]?.headers.authorization, 'Bearer sesame');

  const servers = new FailoverServerList(createApiClient({ server: proxy.url, token: 'sesame', namespace: null }));
  const stopDiscovery = new AbortController();
  const discovery = servers.runDiscovery(servers.current, stopDiscovery.signal);
  while (servers.count < 2) await new Promise(setImmediate);
  stopDiscovery.abort();
  await discovery;
  servers.next();
  assert.deepEqual([servers.count, servers.current.server], [2, secure.url]);
});

test('xcron cluster exits with 1 and the reason on a rejection, and with 3 if there is no leader', async (t) => {
  const refusing = await startFakeNode(t, () => problemResponse(409, 'would_lose_majority', 'two of three are gone'));
  const refused = await runCliInProcess(['cluster', 'remove', 'n3', '--server', refusing.url]);
  assert.equal(refused.code, 1);
  assert.match(refused.err, /two of three are gone/);
  const leaderless = await startFakeNode(t, () => problemResponse(503, 'no_leader', 'there is no leader'));
  assert.equal((await runCliInProcess(['cluster', 'pause', '--server', leaderless.url])).code, 3);
});

test('xcron cluster restore prints restore instructions even if no node responds', async (t) => {
  const node = await startFakeNode(t, () => null);
  const { code, err } = await runCliInProcess(['cluster', 'restore', '--server', node.url]);
  assert.notEqual(code, 0);
  assert.match(err, /xcron store restore FILE --data-dir NEW/);
  assert.doesNotMatch(err, /xcron serve/);
});

test('xcron cluster status and members print human-readable tables', async (t) => {
  const members = [
    { node_id: 'n1', kind: 'voter', role: 'leader', alive: true, drained: false, match_index: 7, instance: 'i1' },
  ];
  const status = {
    cluster_id: 'c1',
    node_id: 'n1',
    role: 'leader',
    term: 3,
    leader_id: 'n1',
    ready: true,
    scheduling: 'paused',
    feature_level: 14,
    feature_level_held_back_by: ['n2', 'n3'],
    members,
    limits: { mail: { concurrency: null, rate: '10/s' } },
  };
  const node = await startFakeNode(t, ({ url }) => ok(url === '/v1/cluster' ? status : { items: members }));
  const { out } = await runCliInProcess(['cluster', 'status', '--server', node.url]);
  assert.match(out, /^cluster c1, seen by n1: leader in term 3, leader n1/);
  assert.match(out, /scheduling paused/);
  assert.match(out, /^feature level 14, held back by n2, n3$/m);
  assert.match(out, /n1 +voter +leader +yes +no +7/);
  assert.match(out, /LIMIT +CONCURRENCY +RATE\nmail +- +10\/s/);
  assert.match((await runCliInProcess(['cluster', 'members', '--server', node.url])).out, /n1 +voter/);
});

test('xcron status adds the reason of a node that has no leader', async (t) => {
  const { url } = await startFakeNode(t, (request) =>
    request.url === '/v1/cluster'
      ? { status: 200, body: JSON.stringify({ node_id: 'n2', reason: 'this node is not a member' }) }
      : problemResponse(503, 'no_leader', 'there is no leader'),
  );
  const { code, err } = await runCliInProcess(['status', '--server', url]);
  assert.deepEqual([code, /n2 is not ready: this node is not a member/.test(err)], [3, true], err);
});

for (const operation of ['backup', 'snapshot'])
  test(`xcron cluster ${operation} waits for hours, and shows that on a terminal`, async (t) => {
    const drawn = Promise.withResolvers<string>();
    const node = await startFakeNode(t, () => drawn.promise.then(() => ok({ node_id: 'n1' })));
    const dispatch = t.mock.method(getGlobalDispatcher(), 'dispatch');
    const redraw = t.mock.fn(drawn.resolve);
    const context = { terminal: { out() {}, err: assert.fail, redraw }, environment: {} };
    assert.equal(await runAdminOperation(operation, {}, { server: node.url, json: true }, context), 0);
    assert.ok(dispatch.mock.calls[0].arguments[0].headersTimeout > 3_600_000);
    assert.match(await drawn.promise, new RegExp(`^Waiting for the ${operation} \\(\\d+ s\\)$`));
    assert.deepEqual(redraw.mock.calls.at(-1).arguments, ['']);
  });
