import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { connect } from '../../src/client/client.ts';
import { createTempDir } from '../bench/own-servers.ts';
import { extractCodeBlocks } from '../e2e/docs-commands.ts';
import { sendJson } from '../harness/client.ts';
import { LONG_ELECTION_TIMEOUT } from '../harness/election-timeout.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { waitFor } from '../harness/wait.ts';
import { ROOT, readProjectFile } from '../support/project-files.ts';
import { type Gateway, startGateway } from './credentials/gateway.ts';
import {
  HERD_CLIENT_ID,
  type OAuthServer,
  startOAuthServer,
  TOKEN_LIFETIME_SECONDS,
} from './credentials/oauth-server.ts';

const NODE_IDS = ['n1', 'n2', 'n3'];
const HERD_SIZE = 500;
const RUNS = 120;
/** The page promises five seconds. The rest allows for a busy machine. */
const RELOAD_SECONDS_MAX = 10;

describe('three nodes, configured as in docs/callback-credentials.md', () => {
  const cleanup = new AsyncDisposableStack();
  const folder = createTempDir(cleanup, 'credentials');
  const certificateFolder = join(folder, 'gateway');
  let oauth: OAuthServer;
  let gateway: Gateway;
  let nodes: readonly NodeProcess[];
  let page: string;
  let origin: string;
  let firstSerial: string;
  const logs = (): string => nodes.map((node) => node.output()).join('\n');
  const openClient = () => connect({ url: nodes.map(({ url }) => url), namespace: 'finance' });
  const waitForRuns = (path: string, count: number): Promise<boolean> =>
    waitFor(() => new Set(gateway.findRequests(path).map(({ runId }) => runId)).size >= count, logs);
  const listStatuses = (path: string) => [...new Set(gateway.findRequests(path).map(({ status }) => status))];

  before(async () => {
    const targetPort = await reservePort();
    const loginPort = await reservePort();
    const issuer = `https://127.0.0.1:${loginPort}`;
    origin = `https://127.0.0.1:${targetPort}`;
    oauth = await startOAuthServer(cleanup, issuer);
    gateway = await startGateway(cleanup, { targetPort, loginPort, upstreamUrl: oauth.url });
    page = readProjectFile('docs/callback-credentials.md')
      .replaceAll('https://billing.example', origin)
      .replaceAll('https://login.example', issuer);
    const file = join(folder, 'credentials.toml');
    const entries = /```toml\n(.*?)```/s.exec(page)?.[1] ?? assert.fail('the page has no file');
    const billing = /\[oauth2\.billing]\n((?:.+\n)+)/.exec(entries)?.[1] ?? assert.fail('the page has no OAuth client');
    writeFileSync(file, `${entries}\n[oauth2.herd]\n${billing.replace('"xcron"', `"${HERD_CLIENT_ID}"`)}`);
    writeFileSync(join(folder, 'billing-secret'), `${oauth.clientSecret}\n`);
    mkdirSync(certificateFolder);
    firstSerial = gateway.issueCertificate(certificateFolder);
    const nats = cleanup.adopt(await startNatsServer(), async (own) => void (await own.kill('SIGKILL')));
    const flags = [
      '--nats-url',
      nats.url,
      '--peers',
      NODE_IDS.join(),
      '--callback-credentials',
      file,
      '--insecure-open',
    ];
    const environment = { NODE_EXTRA_CA_CERTS: gateway.caFile, XCRON_ELECTION_TIMEOUT: LONG_ELECTION_TIMEOUT };
    nodes = await Promise.all(
      NODE_IDS.map(async (id) => {
        const node = await startNodeProcess(join(folder, id), { flags: [...flags, '--node-id', id], environment });
        return cleanup.adopt(node, async () => void (await node.kill('SIGKILL')));
      }),
    );
  });
  after(() => cleanup.disposeAsync());

  test('500 runs that are due together cause one token request', async (t) => {
    const callback = { url: `${origin}/herd`, headers: { authorization: `Bearer \${secret:herd}` } };
    const schedule = new Date(Date.now() + 8_000);
    await openClient().putAll(
      Array.from({ length: HERD_SIZE }, (_, at) => ({ key: `herd-${at}`, schedule, callback })),
    );
    await waitForRuns('/herd', HERD_SIZE);
    t.diagnostic(`callbacks: ${gateway.findRequests('/herd').length}, token requests: ${oauth.countTokenRequests()}`);
    assert.deepEqual(listStatuses('/herd'), [200]);
    assert.equal(oauth.countTokenRequests(), 1);
  });

  test('no run fails in two minutes, across a certificate renewal and a change of leader', async (t) => {
    const script = `xcron() { "$NODE" "$PROGRAM" "$@"; }\n${extractCodeBlocks(page)[0]?.source}`;
    const env = { NODE: process.execPath, PROGRAM: commandLine(ROOT), XCRON_SERVER: nodes[0]?.url };
    await promisify(execFile)('/bin/sh', ['-c', script], { env });
    const client = openClient();
    // The history is read after each stage, because a task keeps only its latest runs.
    const ended = new Map<number, string>();
    const waitForEndedRuns = async (count: number): Promise<void> => {
      await waitForRuns('/sync', count);
      await waitFor(async () => {
        for await (const run of client.executions({ key: 'sync' }))
          if (run.ended_at !== null) ended.set(run.run, run.state);
        return [...ended.keys()].filter((run) => run <= count).length === count;
      }, logs);
    };

    await waitForEndedRuns(RUNS / 3);
    const renewedSerial = gateway.issueCertificate(certificateFolder);
    const renewedAtSeconds = Date.now() / 1_000;
    await waitForEndedRuns((2 * RUNS) / 3);
    const leader = await waitFor(async () => {
      const { leader_id } = await sendJson<{ leader_id: string }>('GET', `${nodes[0]?.url}/v1/cluster`);
      return nodes[NODE_IDS.indexOf(leader_id)];
    }, logs);
    await leader.kill('SIGKILL');
    await waitForEndedRuns(RUNS);

    const requests = gateway.findRequests('/sync');
    for (const [identity, same] of Map.groupBy(requests, ({ term, serial }) => `term ${term}, certificate ${serial}`))
      t.diagnostic(`${identity}: ${same.length} callbacks`);
    t.diagnostic(`ended runs: ${ended.size}, token requests: ${oauth.countTokenRequests()}`);
    assert.deepEqual(new Set(ended.values()), new Set(['succeeded']));
    assert.deepEqual(listStatuses('/sync'), [200]);
    assert.ok(oauth.countTokenRequests() >= RUNS / TOKEN_LIFETIME_SECONDS);
    assert.equal(requests[0]?.serial, firstSerial);
    const renewed = requests.filter(({ atSeconds }) => atSeconds > renewedAtSeconds + RELOAD_SECONDS_MAX);
    assert.deepEqual(new Set(renewed.map(({ serial }) => serial)), new Set([renewedSerial]));
    assert.notEqual(renewed[0]?.term, renewed.at(-1)?.term, 'the renewed certificate was used under both leaders');
    assert.ok(!logs().includes(oauth.clientSecret));
  });
});
