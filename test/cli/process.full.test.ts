import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { createTemporaryDirectory, occupyPort, runCliInProcess, runCliProcess, startFakeNode } from './cli-harness.ts';

const VERSION = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')).version;

describe('the xcron process', () => {
  const calls: readonly (readonly [readonly string[], number, RegExp])[] = [
    [['--version'], 0, new RegExp(`^${VERSION}$`)],
    [['--help'], 0, /First steps:[\s\S]*Exit codes:/],
    [['help', 'task'], 0, /Usage: xcron task/],
    [['task', 'import', '--help'], 0, /@daily[\s\S]*CRON_TZ=/],
    [[], 2, /Usage: xcron/],
    [['task'], 2, /Usage: xcron task/],
    [['sevre'], 2, /unknown command 'sevre'\n\(Did you mean serve\?\)/],
    [['serve', '--http-prot', '1'], 2, /unknown option '--http-prot'\n\(Did you mean --http-port\?\)/],
    [['start'], 2, /unknown command 'start'\n\(Did you mean serve\?\)\nRun/],
    [['run', '--port', '1'], 2, /Did you mean serve\?/],
    [['task', 'start'], 2, /Did you mean run\?/],
    [['job', 'add'], 2, /Did you mean enqueue\?/],
    [['token', 'delete'], 2, /Did you mean revoke\?/],
    [['store', 'start'], 2, /unknown command 'start'\nRun/],
    [['serve', '--port', '1'], 2, /unknown option '--port'\n\(Did you mean --http-port\?\)\nRun/],
    [['serve', '--host=a'], 2, /Did you mean --http-host\?/],
    [['serve', '--token', 'a'], 2, /Did you mean --api-token-file\?/],
    [['store', 'check', '--dir', 'a'], 2, /Did you mean --data-dir\?/],
    [['serve', 'now'], 2, /too many arguments/],
    [['serve', '--http-port', 'x'], 2, /^xcron: http_port = "x" \(from --http-port\); allowed: a whole number/],
    [['serve', '--http-host', '0.0.0.0'], 2, /no API token is set/],
    [['serve', '--config', 'none.toml'], 2, /none\.toml \(from --config\) does not exist/],
    [
      ['serve', '--api-token', 'sesame'],
      2,
      /--api-token: command-line arguments are visible to all users of the machine/,
    ],
    [['listen', '--port', '65536'], 2, /Allowed: 0 to 65535/],
    [['listen', '--host', '192.0.2.1'], 2, /192\.0\.2\.1 is not an address of this machine/],
    [['task', 'list', '--server', 'http://127.0.0.1:1'], 3, /no node is reachable at http:\/\/127\.0\.0\.1:1/],
    [['task', 'get'], 2, /missing required argument 'ID'/],
    [['debug', 'graph', 'raft-role'], 0, /^stateDiagram-v2\n {2}\[\*\] --> follower/],
    [['debug', 'graph'], 0, /%% raft-role\n[\s\S]*%% attempt\n/],
    [
      ['debug', 'graph', 'king'],
      2,
      /machine "king" does not exist; available: raft-role, task, execution, attempt, target, node/,
    ],
    [['store', 'check', '--data-dir', 'none'], 2, /directory .*none does not exist/],
    [['store', 'check', '--data-dir', 'EMPTY_DIR'], 0, /no log was ever written here/],
    [['store', 'truncate', '--data-dir', 'none'], 1, /nothing was changed/],
  ];
  /** One case per exit code runs as a real process. All other cases exit through the same code path. */
  const spawnedCases = ['--version', 'sevre', 'task list --server http://127.0.0.1:1'];
  for (const [args, code, expected] of calls) {
    test(`xcron ${args.join(' ')} exits with ${code} and prints the expected message`, async (t) => {
      const given = args.map((argument) => (argument === 'EMPTY_DIR' ? createTemporaryDirectory(t) : argument));
      const result = spawnedCases.includes(args.join(' '))
        ? await runCliProcess(t, given)
        : await runCliInProcess(given);
      assert.equal(result.code, code, result.err);
      assert.match(code === 0 ? result.out : result.err, expected);
      assert.doesNotMatch(result.out + result.err, /sesame|node:internal|\n {4}at /);
    });
  }

  test('client commands do not load the packages that only a node needs', async (t) => {
    // This command loads everything that `--help` loads, and more.
    const { url } = await startFakeNode(t, () => ({ status: 502 }));
    const { err } = await runCliProcess(
      t,
      ['task', 'import', '/dev/null', '--url', 'u', '--dry-run', '--server', url],
      {
        environment: { NODE_DEBUG: 'esm,module' },
        fromSources: true,
      },
    );
    assert.ok(err.includes('node_modules/commander'), 'the module trace lists the loaded packages');
    for (const heavy of ['fastify', 'better-sqlite3', 'xstate', 'pino'])
      assert.ok(!err.includes(`node_modules/${heavy}`), heavy);
  });

  test('serve --print-config shows settings from flags, the environment, xcron.toml and the defaults', async (t) => {
    const directory = createTemporaryDirectory(t);
    writeFileSync(join(directory, 'xcron.toml'), '# mine\ncluster = "demo"\nhttp_port = 1\n');
    const environment = { XCRON_HTTP_PORT: '2', XCRON_API_TOKEN: 'sesame', XCRON_PORT: 'x' };
    const result = await runCliProcess(t, ['serve', '--print-config', '--node-id', 'n9'], { directory, environment });
    assert.equal(result.code, 0);
    for (const line of [
      /^node_id +n9 +--node-id$/m,
      /^cluster +demo +\.\/xcron\.toml:2$/m,
      /^http_port +2 +XCRON_HTTP_PORT$/m,
      /^api_token +\(set, not shown\) +XCRON_API_TOKEN$/m,
      /^log_level +info +default$/m,
    ]) {
      assert.match(result.out, line);
    }
    assert.match(result.err, /^xcron: warning: these variables are not settings and are ignored: XCRON_PORT/);
  });
});

describe('xcron doctor', () => {
  test('xcron doctor exits with 0 on a suitable machine and leaves no files behind', async (t) => {
    const directory = createTemporaryDirectory(t);
    const result = await runCliProcess(t, ['doctor', '--http-port', '0'], { directory });
    assert.equal(result.code, 0, result.out);
    for (const check of ['Node', 'SQLite', 'data directory', 'clock', 'port'])
      assert.match(result.out, new RegExp(`^(ok|warning) +${check} `, 'm'));
    assert.deepEqual(readdirSync(directory), []);
  });
  test('xcron doctor exits with 2 for a busy port or a mistyped path, and with 74 if the directory is a file', async (t) => {
    const directory = createTemporaryDirectory(t);
    const port = String(await occupyPort(t));
    const busy = await runCliProcess(t, ['doctor', '--http-port', port], { directory });
    assert.equal(busy.code, 2);
    assert.match(busy.out, /^failed +port .* in use/m);
    mkdirSync(join(directory, 'x'));
    writeFileSync(join(directory, 'x', 'd'), '');
    const none = await runCliProcess(t, ['doctor', '--http-port', '0', '--data-dir', 'x/d/e'], { directory });
    assert.equal(none.code, 74);
    assert.match(none.out, /^failed +data directory .* is a file/m);
    const mistaken = await runCliProcess(t, ['doctor', '--http-port', '0', '--data-dir', 'x # the big disk'], {
      directory,
    });
    assert.equal(mistaken.code, 2);
    assert.match(mistaken.out, /^failed +data directory .* contains a comment/m);
  });
});
