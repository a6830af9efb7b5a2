import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { findDependents } from './dependencies.ts';

/** Makes a temporary directory with these files the working directory. */
function enterProject(t: TestContext, files: Readonly<Record<string, string>>): void {
  const before = process.cwd();
  const root = mkdtempSync(join(tmpdir(), 'xcron-dependencies-'));
  t.after(() => {
    process.chdir(before);
    removeOwn(root);
  });
  for (const [path, source] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), source);
  }
  process.chdir(root);
}

const USER = 'test/a/user.test.ts';
const NAME = `\${name}`;

for (const [source, used, unused] of [
  ["import { x } from './x.ts';", 'test/a/x.ts', 'test/b/x.ts'],
  ["await import('../b/x.ts');", 'test/b/x.ts', 'test/a/x.ts'],
  ["new Worker(new URL('x-process.ts', import.meta.url));", 'test/a/x-process.ts', 'test/a/process.ts'],
  ["join(ROOT, 'test', 'b', 'x-process.ts');", 'test/b/x-process.ts', 'test/b/y-process.ts'],
  ["read('docs/jobs.md');", 'docs/jobs.md', 'docs/contributing/jobs.md'],
  [`read(\`${NAME}/docs/jobs.md\`);`, 'docs/jobs.md', 'docs/tasks.md'],
  ["readdirSync(join(ROOT, 'docs'));", 'docs/new.md', 'README.md'],
  ["readdirSync(new URL('scripts/', import.meta.url));", 'test/a/scripts/new.txt', 'test/a/scripts.txt'],
  [`read(\`../fixtures/${NAME}\`);`, 'test/fixtures/x.txt', 'test/a/x.txt'],
  [`read(\`../docs/guide-${NAME}.md\`);`, 'docs/guide-1.md', 'README.md'],
  ["globSync('docs/*.md');", 'docs/new.md', 'docs/contributing/new.md'],
  ["globSync('test/{a,b}/**/*.ts');", 'test/b/c/x.ts', 'test/c/x.ts'],
  ["// Unlike './x.ts'.\nread('./y.ts', { by: 'test', from: '..', to: '*' });", 'test/a/y.ts', 'test/a/x.ts'],
])
  test(`${source.replace('\n', ' ')} depends on ${used}, and not on ${unused}`, (t) => {
    enterProject(t, { [USER]: source });
    assert.deepEqual(findDependents([used]), new Set([used, USER]));
    assert.deepEqual(findDependents([unused]), new Set([unused]));
  });

test('a dependency passes through imports and programs, but not through code that is only read', (t) => {
  enterProject(t, {
    [USER]: "import '../b/harness.ts';",
    'test/b/harness.ts': "fork(join(import.meta.dirname, 'node-process.ts'));",
    'test/b/node-process.ts': "import '../../ops/tools/pages.ts';",
    'ops/tools/pages.ts': "read('docs/jobs.md');",
    'test/c/scan.test.ts': "globSync('test/b/*.ts');",
    'test/c/all.test.ts': `${'listProject'}Files().map(read);`,
  });
  const tests = [...findDependents(['docs/jobs.md'])].filter((path) => path.endsWith('.test.ts'));
  assert.deepEqual(tests.sort(), [USER, 'test/c/all.test.ts']);
});
