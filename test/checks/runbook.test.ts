import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join as pathOf } from 'node:path';
import { after, before, describe, test } from 'node:test';
import Database from 'better-sqlite3';
import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { groupPaths, identityPaths } from '../../src/store/store-layout.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';
import { ROOT } from '../support/project-files.ts';
import { BUILD_COMMAND, ensurePackage } from './built-package.ts';
import { createFakeMachine, type FakeMachine } from './runbook/machine.ts';
import { parseRunbookSections, type RunbookSection } from './runbook/sections.ts';

/** Runs the runbook's commands verbatim on a fake machine that lives in one folder (runbook/machine.ts). */

const GUIDES = ['systemd', 'docker', 'kubernetes', 'upgrades', 'backups'].map((name) => `../docs/${name}.md`);
const runbook = ['runbook.md', ...GUIDES]
  .map((page) => readFileSync(pathOf(ROOT, 'ops', page), 'utf8'))
  .join('\n')
  .replaceAll('<!-- run by test/checks/runbook.test.ts -->', '<!-- run -->');
const sections = new Map(parseRunbookSections(runbook).map((section) => [section.title, section]));
const { version } = JSON.parse(readFileSync(pathOf(ROOT, 'package.json'), 'utf8'));

let machine: FakeMachine;
const section = (title: string): RunbookSection =>
  sections.get(title) ?? assert.fail(`the runbook has no section "${title}"`);

const testRestorePort = await reservePort();

/** The test restore runs a node in the foreground. This wrapper stops that node once it responds. */
function stopForegroundNode(commands: string): string {
  if (!commands.includes('--http-port 8001')) return commands;
  return [
    `${commands.trim().replace('8001', String(testRestorePort))} &`,
    `trap 'kill $!; wait' EXIT`,
    `curl --silent --show-error --fail --retry 60 --retry-all-errors --retry-delay 1 http://127.0.0.1:${testRestorePort}/v1/tasks`,
  ].join('\n');
}

function runSection(title: string): string {
  return section(title)
    .blocks.map((block) => {
      if (block.commands.trim() === BUILD_COMMAND) return ensurePackage();
      const { code, output } = machine.run({ ...block, commands: stopForegroundNode(block.commands) });
      assert.equal(code, block.exit, output);
      return output;
    })
    .join('\n');
}
const command = (commands: string): void => {
  const { code, output } = machine.run({ commands, exit: 0 });
  assert.equal(code, 0, output);
};
const store = () => groupPaths(machine.path('/var/lib/xcron'));

/**
 * Sends a GET request on a new connection. A pooled connection may lead to a node that has since been stopped, which
 * this process has had no chance to detect.
 */
async function getJson(path: string): Promise<unknown> {
  const response = await fetch(`${machine.url}${path}`, { headers: { connection: 'close' } });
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

describe('the runbook', () => {
  const executed = new Set(['']);
  let nats: NatsServer;
  before(async () => {
    nats = await startNatsServer();
    machine = await createFakeMachine(nats.url);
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
    others.set(nodeId, await startNodeProcess(machine.path(`/others/${nodeId}`), { flags }));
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
      [
        'The state is damaged',
        async () => {
          command('systemctl stop xcron');
          rmSync(store().state);
        },
      ],
      ['The disk is full', noop],
      ['An invariant is broken', noop],
      ['Back up', noop],
      ['Test a restore', noop],
      ['Restore', noop],
      [
        'Salvage data',
        async () => {
          command('systemctl stop xcron');
          for (const file of identityPaths(machine.path('/var/lib/xcron'))) rmSync(file);
        },
      ],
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
      runSection(title);
      executed.add(title);
      await verify();
      await assertHealthy();
    });
  }

  test('the runbook’s introduction works, and every section with marked commands was run', () => {
    assert.match(runSection(''), /"msg":"ready"/);
    for (const { title, blocks } of sections.values()) {
      if (blocks.length > 0) assert.ok(executed.has(title), `"${title}" has commands that were not run`);
    }
  });
  test('the runbook names the current version and links only to existing sections', () => {
    for (const [, named] of runbook.matchAll(/^VERSION=(.*)$/gm)) assert.equal(named, version);
    const anchors = [...sections.keys()].map((title) => title.toLowerCase().replace(/ /g, '-'));
    for (const [, anchor = ''] of runbook.matchAll(/\]\(#([\w-]+)\)/g)) assert.ok(anchors.includes(anchor), anchor);
  });
});
