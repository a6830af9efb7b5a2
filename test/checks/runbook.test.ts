import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join as pathOf } from 'node:path';
import { after, before, describe, test } from 'node:test';
import Database from 'better-sqlite3';
import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { NATS_SERVER, programOf } from '../../ops/tools/system-tools.ts';
import { groupPaths, identityPaths } from '../../src/store/store-layout.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';
import { ROOT } from '../support/project-files.ts';
import { BUILD_COMMAND, ensurePackage } from './built-package.ts';
import { type InitializedCluster, startInitializedCluster } from './runbook/initialized-cluster.ts';
import { createFakeMachine, type FakeMachine } from './runbook/machine.ts';
import { type CommandBlock, parseRunbookSections, type RunbookSection } from './runbook/sections.ts';

/** Runs the runbook's commands verbatim on a fake machine that lives in one folder (runbook/machine.ts). */

const GUIDES = ['install', 'upgrades', 'backups', 'monitoring'];
const runbook = ['runbook.md', ...GUIDES.map((name) => `../docs/${name}.md`)]
  .map((page) => readFileSync(pathOf(ROOT, 'ops', page), 'utf8'))
  .join('\n')
  .replaceAll('<!-- run by test/checks/runbook.test.ts -->', '<!-- run -->');
const sections = new Map(parseRunbookSections(runbook).map((section) => [section.title, section]));
const { version } = JSON.parse(readFileSync(pathOf(ROOT, 'package.json'), 'utf8'));

let machine: FakeMachine;
const executed = new Set<string>();
const section = (title: string): RunbookSection =>
  sections.get(title) ?? assert.fail(`the runbook has no section "${title}"`);

const testRestorePort = await reservePort();

/** The test restore runs a node in the foreground. This wrapper stops that node once it responds. */
function stopForegroundNode(commands: string): string {
  if (!commands.includes('--http-port 8001')) return commands;
  return [
    `${commands.trim().replace('8001', String(testRestorePort))} &`,
    `trap 'kill $!; wait' EXIT`,
    `xcron wait --config /dev/null --http-port ${testRestorePort}`,
    `xcron task list --server http://127.0.0.1:${testRestorePort} | grep first`,
  ].join('\n');
}

/** Each block gets a new shell, which first runs `profile`. */
function runBlocks(blocks: readonly CommandBlock[], profile = ''): string {
  return blocks
    .map((block) => {
      if (block.commands.trim() === BUILD_COMMAND) return ensurePackage();
      const { code, output } = machine.run({ ...block, commands: profile + stopForegroundNode(block.commands) });
      assert.equal(code, block.exit, output);
      return output;
    })
    .join('\n');
}
function runSection(title: string, profile = ''): string {
  executed.add(title);
  return runBlocks(section(title).blocks, profile);
}
const command = (commands: string): void => {
  const { code, output } = machine.run({ commands, exit: 0 });
  assert.equal(code, 0, output);
};
const store = () => groupPaths(machine.path('/var/lib/xcron'));

function readInstalledToken(): string {
  const settings = readFileSync(machine.path('/etc/xcron/xcron.env'), 'utf8');
  return /^XCRON_API_TOKEN=(.+)$/m.exec(settings)?.[1] ?? assert.fail('the installation has made no token');
}

async function removeState(): Promise<void> {
  command('systemctl stop xcron');
  rmSync(store().state);
}

async function removeIdentity(): Promise<void> {
  command('systemctl stop xcron');
  for (const file of identityPaths(machine.path('/var/lib/xcron'))) rmSync(file);
}

/**
 * Sends a GET request on a new connection. A pooled connection may lead to a node that has since been stopped, which
 * this process has had no chance to detect.
 */
async function getJson(path: string): Promise<unknown> {
  const headers = { connection: 'close', authorization: `Bearer ${readInstalledToken()}` };
  const response = await fetch(`${machine.url}${path}`, { headers });
  return response.json();
}

/** After each section, the node must be ready and still have the task from the first section. */
async function assertHealthy(): Promise<void> {
  const ready = async (): Promise<unknown> => getJson('/readyz').catch((error: Error) => ({ reason: error.message }));
  let response: unknown;
  await until(
    async () => {
      response = await ready();
      return (response as { ready?: boolean }).ready === true;
    },
    () => JSON.stringify(response),
  );
  const { items } = (await getJson('/v1/tasks')) as { items: readonly { readonly name: string }[] };
  assert.deepEqual(
    items.map(({ name }) => name),
    ['first'],
  );
}

describe('the runbook on a single node', () => {
  let nats: NatsServer;
  const profile = /^export .*\n/m.exec(section('Install').blocks.at(-1)?.commands ?? '')?.[0] ?? '';
  before(async () => {
    nats = await startNatsServer();
    const port = await reservePort();
    const url = `http://127.0.0.1:${port}`;
    machine = createFakeMachine({
      url,
      replacements: { 'nats://127.0.0.1:4222': nats.url },
      variables: { XCRON_SERVER: url, XCRON_HTTP_PORT: String(port) },
    });
  });
  after(async () => {
    machine.run({ commands: 'systemctl stop xcron', exit: 0 });
    await Promise.all([...others.values()].map((node) => node.kill('SIGKILL')));
    await nats.kill('SIGKILL');
    machine.remove();
  });

  /** The nodes on other machines, by node ID. The runbook runs some commands there. */
  const others = new Map<string, NodeProcess>();
  const join = async (nodeId: string): Promise<void> => {
    const flags = ['--node-id', nodeId, '--nats-url', nats.url, '--join'];
    const environment = { XCRON_API_TOKEN: readInstalledToken() };
    others.set(nodeId, await startNodeProcess(machine.path(`/others/${nodeId}`), { flags, environment }));
  };
  const killNode = async (nodeId: string): Promise<void> => {
    await others.get(nodeId)?.kill('SIGKILL');
    others.delete(nodeId);
  };
  const waitForVoters = (names: readonly string[]): Promise<void> => {
    let response: unknown;
    return until(
      async () => {
        response = await getJson('/v1/cluster').catch((error: Error) => ({ members: [], error: error.message }));
        const { members } = response as { members: readonly { readonly node_id: string; readonly kind: string }[] };
        const voters = members.filter(({ kind }) => kind === 'voter').map(({ node_id }) => node_id);
        return voters.sort().join() === names.join() && voters.length === members.length;
      },
      () => JSON.stringify(response),
    );
  };

  const noop = async (): Promise<void> => {};
  // These two sections come last. After a log truncation or a backup restore, everything depends on the state alone
  // until the log is compacted.
  const situations: readonly (readonly [title: string, happens: () => Promise<void>, becomes?: () => Promise<void>])[] =
    [
      ['Install', noop],
      ['Upgrade a node', noop],
      ['Health checks', noop],
      ['The state is damaged', removeState],
      ['The disk is full', noop],
      ['An invariant is broken', noop],
      ['Back up', noop],
      ['Test a restore', noop],
      ['Restore', noop],
      ['Salvage data', removeIdentity],
      [
        'The log is damaged',
        async () => {
          command('systemctl stop xcron');
          // The newest entry is gone, but the guard file knows that it existed.
          const log = new Database(store().log);
          log.exec('DELETE FROM entries WHERE idx = (SELECT max(idx) FROM entries)');
          log.close();
        },
      ],
      // It deletes the snapshot, which `verify-state` needs in an earlier section.
      ['History has filled the disk', noop],
      [
        'From one node to three',
        noop,
        async () => {
          await Promise.all([join('n2'), join('n3')]);
          await waitForVoters(['n1', 'n2', 'n3']);
        },
      ],
      ['A node is lost', () => killNode('n3'), () => waitForVoters(['n1', 'n2'])],
      ['Quorum loss', () => killNode('n2'), () => waitForVoters(['n1'])],
    ];
  for (const [title, arrange, verify = noop] of situations) {
    test(title, async () => {
      await arrange();
      runSection(title, title === 'Install' ? '' : profile);
      await verify();
      await assertHealthy();
    });
  }

  test('the runbook’s introduction works', () => {
    assert.match(runSection('', profile), /"msg":"ready"/);
  });
});

describe('the runbook on a node with HTTPS and a token', () => {
  let cluster: InitializedCluster;
  const profile = section('Commands on a node').blocks[0]?.commands ?? '';
  const runInShell = (commands: string): string => runBlocks([{ commands, exit: 0 }], profile);
  before(async () => {
    cluster = await startInitializedCluster();
    machine = createFakeMachine({
      url: cluster.url,
      replacements: { 'cp -r n1 ': `cp -r ${cluster.folder} ` },
      variables: { XCRON_NATS_SERVER: programOf(NATS_SERVER) },
    });
  });
  after(async () => {
    machine.run({ commands: 'systemctl stop xcron', exit: 0 });
    await cluster.remove();
    machine.remove();
  });

  test('A node of a cluster', () => {
    // The other blocks of this section start a single node.
    runBlocks(section('Install').blocks.slice(0, 2));
    runSection('A node of a cluster');
    runSection('Commands on a node', profile);
    runInShell("xcron task create --name first --schedule '@every 12h' --url http://target.invalid/");
  });

  const situations: readonly (readonly [title: string, happens?: () => unknown])[] = [
    ['Upgrade a node'],
    ['Health checks'],
    ['The state is damaged', removeState],
    ['An invariant is broken'],
    ['Back up'],
    ['Test a restore'],
    ['Quorum loss', () => cluster.killOthers()],
    ['Restore'],
    ['Salvage data', removeIdentity],
  ];
  for (const [title, arrange] of situations) {
    test(title, async () => {
      await arrange?.();
      runSection(title, profile);
      runInShell('xcron wait\nxcron task list | grep first');
    });
  }
});

describe('the runbook', () => {
  test('every section with marked commands was run', () => {
    for (const { title, blocks } of sections.values()) {
      if (blocks.length > 0) assert.ok(executed.has(title), `"${title}" has commands that were not run`);
    }
  });
  test('the runbook names the current version and links only to existing sections', () => {
    for (const [, named] of runbook.matchAll(/^VERSION=(.*)$/gm)) assert.equal(named, version);
    const titles = [...runbook.matchAll(/^##+ (.+)$/gm)].map(([, title = '']) => title.toLowerCase());
    const anchors = titles.map((title) => title.replace(/[^\w -]/g, '').replaceAll(' ', '-'));
    for (const [, anchor = ''] of runbook.matchAll(/\]\(#([\w-]+)\)/g)) assert.ok(anchors.includes(anchor), anchor);
  });
});
