import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { describe, type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { ROOT } from '../support/project-files.ts';

const IMPORT_TEST = "import { test } from 'node:test';\n";

const IMPORT_RANDOMIZED = `${IMPORT_TEST}
import * as fc from '${import.meta.resolve('fast-check')}';
import { randomizedTest } from '${import.meta.resolve('../support/randomized.ts')}';
`;

/** Creates a temporary directory with these files in its `test/`. */
function createProject(t: TestContext, files: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), 'xcron-test-command-'));
  t.after(() => removeOwn(root));
  mkdirSync(join(root, 'test/runner'), { recursive: true });
  for (const [name, content] of Object.entries(files)) writeFileSync(join(root, 'test', name), content);
  return root;
}

const start = (t: TestContext, files: Readonly<Record<string, string>>, args: readonly string[] = []): ChildProcess =>
  startIn(t, createProject(t, files), args);

/** Runs `npm test` in a project. */
function startIn(t: TestContext, root: string, args: readonly string[], environment = {}): ChildProcess {
  // With this variable set, the inner test runner would consider itself a test file of the outer one, and run nothing.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const child = spawn(process.execPath, [join(ROOT, 'test/runner/main.ts'), ...args], {
    cwd: root,
    env: { ...env, ...environment },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  t.after(() => child.kill('SIGKILL'));
  return child;
}

async function waitForExit(child: ChildProcess): Promise<{ code: number; output: string }> {
  let output = '';
  child.stdout?.on('data', (chunk: Buffer) => {
    output += chunk.toString('utf8');
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    output += chunk.toString('utf8');
  });
  const [code] = await once(child, 'close');
  return { code, output };
}

describe('npm test', () => {
  test('npm test exits with 0 and prints only the runner’s summary when all tests pass', async (t) => {
    const { code, output } = await waitForExit(
      start(t, { 'a.test.ts': `${IMPORT_TEST}test('one', (): void => console.log('noise'));` }),
    );
    assert.equal(code, 0, output);
    assert.match(output, /^ℹ tests 1\n.*\nℹ pass 1\nℹ fail 0\n(?:ℹ .*\n)*ℹ duration_ms [\d.]+\n$/);
  });

  test('npm test hides the XCRON_* variables from the tests, except the path of a program that they need', async (t) => {
    const print = "console.log('seen:', Object.keys(process.env).filter((name) => name.startsWith('XCRON_')));";
    const root = createProject(t, { 'a.test.ts': print, 'b.full.test.ts': `// @needs nats-server\n${print}` });
    const environment = { XCRON_NAMESPACE: 'shop', XCRON_NATS_SERVER: '/opt/nats-server' };
    const outputOf = async (file: string) => (await waitForExit(startIn(t, root, [file], environment))).output;
    assert.match(await outputOf('test/a.test.ts'), /^seen: \[\]$/m);
    assert.match(await outputOf('test/b.full.test.ts'), /^seen: \[ 'XCRON_NATS_SERVER' \]$/m);
  });

  test('--coverage lists the lines and branches of the source that no test reaches, and still passes', async (t) => {
    const root = createProject(t, {
      'a.test.ts': `${IMPORT_TEST}import { used } from '../src/guard.ts';\ntest('one', () => used(1));`,
    });
    const source = [
      'export function used(count: number): void {',
      '  if (count > 1) throw new Error();',
      '}',
      'export const unused = () => {',
      '  used(2);',
      '};',
    ];
    mkdirSync(join(root, 'src'));
    writeFileSync(join(root, 'src/guard.ts'), source.join('\n'));
    for (const patterns of [[], ['test/a.test.ts']]) {
      const { code, output } = await waitForExit(startIn(t, root, ['--coverage', ...patterns]));
      assert.equal(code, 0, output);
      assert.match(output, /ℹ covered 83\.3% of lines .* dist\/coverage\.txt lists the gaps\n/);
      const report = readFileSync(join(root, 'dist/coverage.txt'), 'utf8');
      assert.equal(report, 'src/guard.ts  lines not run: 5  branches not taken: 2\n');
    }
  });

  test('npm test exits with 1 when a test fails', async (t) => {
    const files = {
      'a.test.ts': `${IMPORT_TEST}test('one', () => {});`,
      'b.test.ts': `${IMPORT_TEST}test('two', () => { console.log('context'); throw new Error('red'); });`,
    };
    const { code, output } = await waitForExit(start(t, files));
    assert.equal(code, 1);
    assert.match(output, /^context\n\n✖ two\n {2}test\/b\.test\.ts:2\n {2}Error: red\n +at .*ℹ pass 1\nℹ fail 1\n/s);
    assert.match(output, /did not finish .*: test\/b\.test\.ts\n$/);
  });

  test('npm test leaves out the full tier and says so, unless a file is selected by its name', async (t) => {
    const root = createProject(t, {
      'a.test.ts': `${IMPORT_TEST}test('one', () => {});`,
      'b.full.test.ts': `${IMPORT_TEST}test('two', () => {});\ntest('three', () => {});`,
    });
    const run = async (...args: string[]) => (await waitForExit(startIn(t, root, args))).output;
    for (const args of [[], ['test']])
      assert.match(await run(...args), /ℹ pass 1\n.*\nleft out 1 \*\.full\.test\.ts file .*test:full"\n$/s);
    assert.match(await run('test/b.full.test.ts'), /ℹ pass 2\n/);
    assert.match(await run('test/a.test.ts', 'test/b.test.ts'), /did you mean test\/b\.full\.test\.ts/);
    assert.match(await run('--full-only'), /ℹ pass 2\n/);
    assert.match(await run('--full'), /ℹ pass 3\n/);
  });

  test('the tier of a file depends only on its name, whatever duration is recorded', async (t) => {
    const root = createProject(t, {
      'slow.test.ts': `${IMPORT_TEST}test('one', () => {});`,
      'runner/durations.tsv': '500.0\ttest/slow.test.ts\n',
    });
    assert.match((await waitForExit(startIn(t, root, []))).output, /ℹ pass 1\n/);
    assert.match((await waitForExit(startIn(t, root, ['--fast']))).output, /Unknown option '--fast'/);
  });

  test('--since runs the files whose imports or fixtures have changed, and all after a change of the product', async (t) => {
    const passing = (name: string): string => `${IMPORT_TEST}test('ran ${name}', () => {});`;
    const root = createProject(t, {
      'a.test.ts': `${passing('a')}import './shared.ts';`,
      'b.test.ts': `${passing('b')}const fixture = 'rows.txt';`,
      'c.test.ts': passing('c'),
      'shared.ts': '',
      'rows.txt': '',
      'runner/main.ts': "import '../plan.ts';",
      'plan.ts': '',
      '../.gitignore': 'dist',
    });
    const git = (...args: string[]) =>
      execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.com', ...args], { cwd: root });
    const commit = () => git('add', '.') && git('commit', '--quiet', '--no-gpg-sign', '--message=m');
    const run = async (...args: string[]) => waitForExit(startIn(t, root, args));
    /** Writes a file, and returns the tests that the change selects. */
    async function runAfter(path: string): Promise<string> {
      writeFileSync(join(root, path), path.endsWith('.test.ts') ? passing('new') : '// changed');
      const { output } = await run('--since', 'HEAD', '--test-reporter=spec');
      commit();
      return (output.match(/(?<=✔ ran )\w+/g) ?? []).sort().join();
    }
    git('init', '--quiet');
    commit();
    assert.equal(await runAfter('test/shared.ts'), 'a');
    assert.equal(await runAfter('test/rows.txt'), 'b');
    assert.equal(await runAfter('test/new.test.ts'), 'new');
    assert.equal(await runAfter('README.md'), '');
    assert.match((await run('--since', 'HEAD~3')).output, /ℹ pass 2\n/, 'committed changes count too');
    assert.equal(await runAfter('package-lock.json'), 'a,b,c,new');
    assert.equal(await runAfter('test/plan.ts'), 'a,b,c,new', 'every test depends on the runner');

    writeFileSync(join(root, 'test/c.test.ts'), `${IMPORT_TEST}test('red', () => { throw new Error('red'); });`);
    commit();
    assert.equal((await run()).code, 1);
    git('mv', 'test/shared.ts', 'test/moved.ts');
    assert.match((await run('--since', 'HEAD')).output, /Cannot find module .*shared\.ts/);
    const rerun = await run('--failed');
    assert.match(rerun.output, /did not finish .*: test\/c\.test\.ts\n$/, 'the failure of a whole run is still known');
    const { code, output } = await run('--since', 'mian');
    assert.deepEqual([code, /^xcron: --since mian: .*mian/.test(output)], [2, true], output);
  });

  test('a selected file needs only the programs that it and its imports declare', async (t) => {
    const root = createProject(t, {
      'a.full.test.ts': `${IMPORT_TEST}test('one', () => {});`,
      'b.full.test.ts': "import './tracing.ts';",
      'tracing.ts': '// @needs strace\n',
    });
    const run = (file: string) => waitForExit(startIn(t, root, [file], { PATH: root }));
    assert.equal((await run('test/a.full.test.ts')).code, 0);
    const { code, output } = await run('test/b.full.test.ts');
    assert.equal(code, 2);
    assert.match(output, /the tests need strace \([^)]*\)\n/);
  });

  test('npm test selects tests by path pattern and by runner flags', async (t) => {
    const files = {
      'a.test.ts': `${IMPORT_TEST}test('red', () => { throw new Error('red'); });`,
      'b.test.ts': `${IMPORT_TEST}test('red', () => { throw new Error('red'); });\ntest('green', () => {});`,
    };
    const { code, output } = await waitForExit(start(t, files, ['test/b*', '--test-name-pattern=green']));
    assert.equal(code, 0, output);
    assert.match(output, /ℹ pass 1\n/);
  });

  test('npm test exits with 2 when no test file matches', async (t) => {
    const { code, output } = await waitForExit(start(t, { 'a.test.ts': '' }, ['test/other/**']));
    assert.equal(code, 2);
    assert.match(output, /no \*\.test\.ts under test\/other\/\*\*/);
  });

  test('npm test exits with 1 when a test ends its process early, even with code 0', async (t) => {
    const { code } = await waitForExit(start(t, { 'a.test.ts': `${IMPORT_TEST}test('exit', () => process.exit(0));` }));
    assert.equal(code, 1);
  });

  test('--failed reruns only the files that failed or whose process crashed, until they pass', async (t) => {
    const root = createProject(t, {
      'a.test.ts': `${IMPORT_TEST}test('green', () => {});`,
      'b.test.ts': `${IMPORT_TEST}test('red', () => { throw new Error('red'); });`,
      'c.test.ts': `${IMPORT_TEST}test('crash', () => process.kill(process.pid, 'SIGKILL'));`,
      'd.test.ts': `${IMPORT_TEST}test('exit', () => process.exit(0));`,
    });
    // The passing file gets a process of its own, so that no crash can lose its result.
    writeFileSync(join(root, 'test/runner/durations.tsv'), '9\ttest/a.test.ts\n');
    const run = (...args: string[]) => waitForExit(startIn(t, root, args));
    assert.match((await run('--failed')).output, /needs an earlier run/);
    assert.equal((await run()).code, 1);
    for (const name of ['b', 'c', 'd'])
      writeFileSync(join(root, 'test', `${name}.test.ts`), `${IMPORT_TEST}test('fixed', () => {});`);
    const { code, output } = await run('--failed');
    assert.equal(code, 0, output);
    assert.match(output, /ℹ pass 3\n/);
    assert.deepEqual(await run('--failed'), { code: 0, output: 'xcron: no test file failed in the last run\n' });
    assert.match((await run('--failed', '--seed', '5')).output, /ℹ pass 4\n/, 'no file has passed with this seed');
  });

  test('each test belongs to its own file when several files import a module with a top-level await', async (t) => {
    // There are more files than processes, so that some share one.
    const names = [...'abcdefghi'].map((letter) => `${letter}.test.ts`);
    const sourceOf = (name: string): string => `${IMPORT_TEST}import './build.ts';
      test('one', (t) => t.assert.equal(t.fullName, 'test/${name} > one'));`;
    const files = {
      ...Object.fromEntries(names.map((name) => [name, sourceOf(name)])),
      'build.ts': 'await new Promise(setImmediate);',
    };
    const { code, output } = await waitForExit(start(t, files));
    assert.equal(code, 0, output);
    assert.match(output, /ℹ pass 9\n/);
  });

  test('--record stores the durations of the slow files', async (t) => {
    const root = createProject(t, {
      'a.test.ts': `${IMPORT_TEST}test('waits', () => new Promise((resolve) => setTimeout(resolve, 1_500)));`,
    });
    assert.equal((await waitForExit(startIn(t, root, ['--record']))).code, 0);
    assert.match(readFileSync(join(root, 'test/runner/durations.tsv'), 'utf8'), /^[\d.]+\ttest\/a\.test\.ts\n$/);
  });

  test('the seeds are fixed unless they are fresh, and --thorough runs only randomized tests, with more cases', async (t) => {
    const root = createProject(t, {
      'a.test.ts': `${IMPORT_RANDOMIZED}test('plain', () => {});
        randomizedTest('random', async () => {
          const drawn = [];
          await fc.assert(fc.property(fc.integer(), (one) => void drawn.push(one)));
          console.log(\`drew \${drawn.length}: \${drawn.slice(0, 50).join()}\`);
        });`,
    });
    const run = async (...args: string[]) =>
      (await waitForExit(startIn(t, root, [...args, '--test-reporter=spec']))).output;
    const drawnIn = (output: string) => /drew .*/.exec(output)?.[0] ?? assert.fail(output);
    const fixed = drawnIn(await run());
    assert.match(fixed, /^drew 100: /);
    assert.equal(drawnIn(await run('test/a*')), fixed);
    const fresh = await run('--fresh-seeds');
    assert.notEqual(drawnIn(fresh), fixed);
    assert.equal(drawnIn(await run('--seed', /--seed (\d+)/.exec(fresh)?.[1] ?? '')), drawnIn(fresh));
    assert.match(await run('--thorough'), /drew 1000: .*ℹ tests 1\n/s);
  });

  test('a property outside randomizedTest fails, because the thorough run would omit it', async (t) => {
    const plain = `${IMPORT_RANDOMIZED}test('plain', () => fc.assert(fc.property(fc.nat(), () => {})));`;
    const { code, output } = await waitForExit(start(t, { 'a.test.ts': plain }));
    assert.equal(code, 1);
    assert.match(output, /declare this test with `randomizedTest`/);
  });

  const WAIT = 'new Promise(() => setInterval(() => {}, 1_000))';
  for (const [where, hangs, args] of [
    ['in a test', `test('hangs', () => ${WAIT});`, []],
    [
      'with a blocked event loop',
      "test('hangs', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));",
      [],
    ],
    ['while it loads', `await ${WAIT};`, []],
    ['in its last hook', `test('one', () => {}); test.after(() => ${WAIT});`, []],
    ['among selected files', `test('hangs', () => ${WAIT});`, ['test']],
  ] as const)
    test(`npm test names a file that hangs ${where}, and no finished one`, { timeout: 300_000 }, async (t) => {
      const root = createProject(t, {
        'a.test.ts': IMPORT_TEST + hangs,
        'b.test.ts': `${IMPORT_TEST}test('one', () => {});`,
        'c.test.ts': "throw new Error('does not load');",
        'fast.cjs': 'const real = setInterval; globalThis.setInterval = (run, ms) => real(run, ms / 500);',
      });
      // The hanging file gets a process of its own.
      writeFileSync(join(root, 'test/runner/durations.tsv'), '9\ttest/a.test.ts\n');
      const child = startIn(t, root, args, { NODE_OPTIONS: `--require "${join(root, 'test/fast.cjs')}"` });
      const end = waitForExit(child);
      let timesInRow = 0;
      for await (const line of createInterface(child.stdout)) {
        if (child.killed) continue;
        if (line.startsWith('not finished')) timesInRow = line.endsWith(' min: test/a.test.ts') ? timesInRow + 1 : 0;
        if (timesInRow === 5) child.kill('SIGTERM');
      }
      assert.ok(child.killed, (await end).output);
    });

  test('SIGTERM to npm test also stops the test processes', async (t) => {
    const hangs = `${IMPORT_TEST}test('hangs', async () => {
      process.stderr.write('hanging\\n');
      await new Promise((resolve) => setTimeout(resolve, 60_000));
    });`;
    const child = start(t, { 'a.test.ts': hangs }, ['--test-reporter=spec']);
    const end = waitForExit(child); // The output only closes when the last process that writes to it has exited.
    await new Promise<void>((resolve) => {
      child.stdout?.on('data', (chunk: Buffer) => chunk.includes('hanging') && resolve());
    });
    child.kill('SIGTERM');
    assert.notEqual((await end).code, 0);
  });
});
