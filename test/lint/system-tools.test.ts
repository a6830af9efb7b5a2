import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ensureSystemTools, findProgram, type HostMachine, type SystemTool } from '../../ops/tools/system-tools.ts';

const tool: SystemTool = {
  command: 'tracer',
  debianPackage: 'tracer-package',
  installHint: 'it exists for Linux only',
  neededFor: 'counting',
};

function createFakeMachine(options: {
  has: readonly string[];
  isRoot: boolean;
  installProvides?: readonly string[];
  environment?: Readonly<Record<string, string>>;
}) {
  const installed = new Set(options.has);
  const ran: string[] = [];
  const messages: string[] = [];
  const port: HostMachine = {
    isRoot: options.isRoot,
    environment: options.environment ?? {},
    has: (command) => installed.has(command),
    run: async (command, args) => {
      ran.push([command, ...args].join(' '));
      if (args.includes('install')) for (const provided of options.installProvides ?? []) installed.add(provided);
      return 0;
    },
    print: (line) => messages.push(line),
  };
  return { port, ran, messages };
}

describe('ensureSystemTools', () => {
  test('ensureSystemTools runs and prints nothing if the tool is installed', async () => {
    const { port, ran, messages } = createFakeMachine({ has: ['tracer'], isRoot: true });
    assert.equal(await ensureSystemTools([tool], port), true);
    assert.deepEqual([...ran, ...messages], []);
  });

  test('ensureSystemTools installs a missing tool as root and prints a message', async () => {
    const { port, ran, messages } = createFakeMachine({ has: ['apt-get'], isRoot: true, installProvides: ['tracer'] });
    assert.equal(await ensureSystemTools([tool], port), true);
    assert.deepEqual(ran, ['apt-get -q update', 'apt-get -q install -y --no-install-recommends tracer-package']);
    assert.deepEqual(messages, ['the tests need tracer (counting): installing with apt-get …']);
  });

  test('ensureSystemTools prints the install command for a non-root user', async () => {
    const { port, ran, messages } = createFakeMachine({ has: ['apt-get'], isRoot: false });
    assert.equal(await ensureSystemTools([tool], port), false);
    assert.deepEqual(ran, []);
    assert.match(messages.join('\n'), /run "sudo apt-get install tracer-package" and try again/);
  });

  test('ensureSystemTools prints instructions if apt is unavailable', async () => {
    const { port, messages } = createFakeMachine({ has: [], isRoot: true });
    assert.equal(await ensureSystemTools([tool], port), false);
    assert.match(messages.join('\n'), /tracer: it exists for Linux only/);
  });

  test('ensureSystemTools skips a tool whose path is set in an environment variable', async () => {
    const { port, ran, messages } = createFakeMachine({
      has: ['apt-get'],
      isRoot: true,
      environment: { TRACER: '/opt/tracer' },
    });
    assert.equal(await ensureSystemTools([{ ...tool, variable: 'TRACER' }], port), true);
    assert.deepEqual([...ran, ...messages], []);
    assert.equal(await ensureSystemTools([tool], port), false);
  });

  test('ensureSystemTools fails if the tool is still missing after a successful install', async () => {
    const { port, messages } = createFakeMachine({ has: ['apt-get'], isRoot: true });
    assert.equal(await ensureSystemTools([tool], port), false);
    assert.match(messages.at(-1) ?? '', /could not install tracer-package/);
  });
});

test('findProgram finds programs in sbin, such as Debian’s nats-server, even if it is not on PATH', () => {
  assert.match(findProgram('chroot', '/nowhere') ?? '', /\/sbin\/chroot$/);
  assert.equal(findProgram('no-such-program'), null);
});
