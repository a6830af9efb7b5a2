import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createLauncherProject, SATISFIED_ENGINES } from './launcher-project.ts';

const XCRON = 'src/cli/xcron.mjs';
const AS_NPM_SCRIPT = { npm_lifecycle_event: 'start' };
const BUILDER = 'ops/tools/build-bundle.ts';
const BUNDLING_MESSAGE = 'xcron: bundling the node, so that it starts quickly …\n';

/** A stub builder that bundles the text of one file and counts its runs. */
const BUILD = `
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { BUNDLE, stampOf } from '../../src/cli/launch/build.mjs';
const root = process.cwd();
mkdirSync('dist/bundle', { recursive: true });
writeFileSync('dist/bundle/main.js', 'console.log("bundled");' + readFileSync('src/cli/main.ts', 'utf8'));
writeFileSync('dist/bundle/built-from.json', stampOf(root, BUNDLE));
appendFileSync('builds', 'x');
`;

function createProjectWithBuilder(t: TestContext, build = BUILD) {
  const project = createLauncherProject(t, SATISFIED_ENGINES);
  project.markInstalled();
  project.write('src/cli/main.ts', 'console.log("one");');
  project.write(BUILDER, build);
  return project;
}

test('npm start bundles the node with a message, and rebuilds only after a source change', async (t) => {
  const project = createProjectWithBuilder(t);
  const serve = () => project.run([XCRON, 'serve'], AS_NPM_SCRIPT);
  assert.deepEqual(await serve(), { code: 0, stdout: 'bundled\none\n', stderr: BUNDLING_MESSAGE });
  assert.deepEqual(await serve(), { code: 0, stdout: 'bundled\none\n', stderr: '' });
  project.write('src/cli/main.ts', 'console.log("another");');
  assert.deepEqual(await serve(), { code: 0, stdout: 'bundled\nanother\n', stderr: BUNDLING_MESSAGE });
  project.write('src/sim/seed.ts', 'no part of it');
  assert.equal((await serve()).stderr, '');
  assert.equal(project.read('builds'), 'xx');
});

test('commands other than npm start run an up-to-date bundle or else the sources, and never build the bundle', async (t) => {
  const project = createProjectWithBuilder(t);
  const list = () => project.run([XCRON, 'task', 'list']);
  assert.deepEqual(await list(), { code: 0, stdout: 'one\n', stderr: '' });
  await project.run([XCRON, 'serve'], AS_NPM_SCRIPT);
  assert.deepEqual(await list(), { code: 0, stdout: 'bundled\none\n', stderr: '' });
  project.write('src/cli/main.ts', 'console.log("another");');
  assert.deepEqual(await list(), { code: 0, stdout: 'another\n', stderr: '' });
  assert.equal(project.read('builds'), 'x');
});

test('npm start reports a failed bundle build and runs the node from its sources', async (t) => {
  const project = createProjectWithBuilder(t, 'process.exit(1);');
  const { code, stdout, stderr } = await project.run([XCRON, 'serve'], AS_NPM_SCRIPT);
  assert.deepEqual([code, stdout], [0, 'one\n']);
  assert.match(stderr, /could not be built: see above; the node runs from its sources/);
});
