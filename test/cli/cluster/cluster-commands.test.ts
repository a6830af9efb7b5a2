import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { Agent, getGlobalDispatcher, setGlobalDispatcher } from 'undici';
import { createApiClient } from '../../../src/cli/client/api-client.ts';
import { addClusterCommands } from '../../../src/cli/cluster/cluster-commands.ts';
import { FollowedServers } from '../../../src/cli/cluster/events.ts';
import { ADMIN_OPERATIONS } from '../../../src/control/verbs.ts';
import { createSelfSigned } from '../../dispatch/self-signed.ts';
import { type FakeAnswer, fakeNode, problem, runHere } from '../running.ts';

const ok = (json: object): FakeAnswer => ({ status: 200, body: JSON.stringify(json) });

test('there is a command for each verb, and a verb for each command', () => {
  const program = new Command();
  addClusterCommands(program, async () => {});
  const commands = program.commands[0]?.commands.map((command) => command.name()) ?? [];
  // These are `xcron target set`, `list` and `retry`.
  assert.deepEqual(
    [...commands, 'set-target', 'targets', 'retry-target'].toSorted(),
    ADMIN_OPERATIONS.map(({ name }) => name).toSorted(),
  );
});

test('what is asked goes to the node as the API has it, and what came of it is said', async (t) => {
  const node = await fakeNode(t, () => ok({ changed: true }));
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
    [['trace', 'off'], '/v1/cluster/trace', { on: false }],
  ] as const) {
    const { code, out } = await runHere(['cluster', ...args, ...server]);
    const asked = node.requests.at(-1);
    assert.deepEqual([code, asked?.method, asked?.url], [0, 'POST', path]);
    assert.deepEqual(JSON.parse(asked?.body ?? ''), body);
    assert.match(out, new RegExp(`^${args[0]}: done`));
  }
});

test('a warning that comes with the answer is said apart from it', async (t) => {
  const node = await fakeNode(t, () => ok({ changed: true, warning: 'n4 was not heard' }));
  const { code, out, err } = await runHere(['cluster', 'add', 'n4', '--instance', 'i4', '--server', node.url]);
  assert.deepEqual([code, out, err], [0, 'add: done', 'xcron: n4 was not heard']);
});

test('the audit is a table of what was asked for and what came of it', async (t) => {
  const record = { at: '2027-01-01T00:00:00.000Z', by: 'token', details: { node_id: 'n2' } };
  const items = [
    { ...record, operation: 'promote-member', outcome: 'refused', reason: 'it has not caught up' },
    { ...record, operation: 'drain-node', outcome: 'done', reason: null },
    { ...record, operation: 'remove-member', outcome: null, reason: null },
  ];
  const node = await fakeNode(t, () => ok({ items }));
  const { out } = await runHere(['cluster', 'audit', '--server', node.url]);
  assert.match(out, /promote-member +refused: it has not caught up +\{"node_id":"n2"\}/);
  assert.match(out, /drain-node +done /);
  assert.match(out, /remove-member +unknown /);
});

test('a verb about another node goes to that node', async (t) => {
  const other = await fakeNode(t, () => ok({ node_id: 'n2', audited: true, level: 'debug', before: 'info' }));
  const first = await fakeNode(t, () =>
    ok({ node_id: 'n1', members: [{ node_id: 'n2', http_url: other.url }, { node_id: 'n3' }] }),
  );
  const level = ['cluster', 'log-level', 'debug', '--server', first.url];
  const { code, out } = await runHere([...level, '--node', 'n2']);
  assert.deepEqual([code, out], [0, 'log-level: done  node_id=n2  audited=true  level=debug  before=info']);
  assert.deepEqual(JSON.parse(other.requests[0]?.body ?? ''), { level: 'debug', node_id: 'n2' });
  const unknown = await runHere([...level, '--node', 'n3']);
  assert.deepEqual(
    [unknown.code, unknown.err],
    [1, 'xcron: n3 does not report its HTTP address: ask that node directly, with --server URL'],
  );
});

test('what was asked through https goes to no other node in the open, and neither does the token', async (t) => {
  const tls = createSelfSigned('localhost');
  const before = getGlobalDispatcher();
  const trusting = new Agent({ connect: { ca: tls.cert } });
  setGlobalDispatcher(trusting);
  t.after(() => {
    setGlobalDispatcher(before);
    return trusting.destroy();
  });
  const plain = await fakeNode(t, () => ok({ node_id: 'n2' }));
  const secure = await fakeNode(t, () => ok({ node_id: 'n3' }), tls);
  const proxy = await fakeNode(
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
    runHere(['cluster', 'backup', '--server', proxy.url, '--node', node], { XCRON_API_TOKEN: 'sesame' });
  const { code, err } = await backup('n2');
  assert.deepEqual([code, plain.requests], [1, []]);
  assert.match(err, /^xcron: n2 is at http:.* ask that node directly, with --server URL$/);
  assert.equal((await backup('n3')).code, 0);
  assert.equal(secure.requests[0]?.headers.authorization, 'Bearer sesame');

  const servers = new FollowedServers(createApiClient({ server: proxy.url, token: 'sesame', namespace: null }));
  const over = new AbortController();
  const learning = servers.keepLearning(servers.current, over.signal);
  while (servers.count < 2) await new Promise(setImmediate);
  over.abort();
  await learning;
  servers.next();
  assert.deepEqual([servers.count, servers.current.server], [2, secure.url]);
});

test('a refusal ends with 1 and its reason, no leader with 3', async (t) => {
  const refusing = await fakeNode(t, () => problem(409, 'would_lose_majority', 'two of three are gone'));
  const refused = await runHere(['cluster', 'remove', 'n3', '--server', refusing.url]);
  assert.equal(refused.code, 1);
  assert.match(refused.err, /two of three are gone/);
  const lonely = await fakeNode(t, () => problem(503, 'no_leader', 'nobody leads'));
  assert.equal((await runHere(['cluster', 'pause', '--server', lonely.url])).code, 3);
});

test('how to restore a backup is also said where no node is left to ask', async (t) => {
  const node = await fakeNode(t, () => null);
  const { code, err } = await runHere(['cluster', 'restore', '--server', node.url]);
  assert.notEqual(code, 0);
  assert.match(err, /xcron store restore FILE --data-dir NEW/);
  assert.doesNotMatch(err, /xcron serve/);
});

test('status and members are tables for a person', async (t) => {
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
    members,
    limits: { mail: { concurrency: null, rate: '10/s' } },
  };
  const node = await fakeNode(t, ({ url }) => ok(url === '/v1/cluster' ? status : { items: members }));
  const { out } = await runHere(['cluster', 'status', '--server', node.url]);
  assert.match(out, /^cluster c1, seen by n1: leader in term 3, leader n1/);
  assert.match(out, /scheduling paused/);
  assert.match(out, /n1 +voter +leader +yes +no +7/);
  assert.match(out, /LIMIT +CONCURRENCY +RATE\nmail +- +10\/s/);
  assert.match((await runHere(['cluster', 'members', '--server', node.url])).out, /n1 +voter/);
});
