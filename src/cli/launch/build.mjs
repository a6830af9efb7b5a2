// Incremental build of the artifacts that are generated from the sources. `npm start`, `npm test` and other scripts
// call `ensureBuilt` first, which rebuilds only the artifacts whose sources have changed, so no manual build is needed.
// This file is plain JavaScript, like all code that the launcher uses.
import { existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runNode, runPreparation } from './child.mjs';
import { developmentNode, isClone } from './runtime.mjs';

/** The dashboard build. */
export const PAGES = {
  directory: 'dist/ui',
  builder: 'ops/tools/build-ui.ts',
  sources: [
    ...[
      'src/ui',
      'machines',
      'src/raft',
      'src/tasks',
      'src/schedule',
      'src/trace',
      'src/sim',
      'src/lib/base',
      'src/lib/collections',
      'src/lib/text',
    ],
    'ops/tools/standalone-page.ts',
  ],
  except: [],
  doing: 'building the dashboard …',
  without: 'the dashboard could not be built: see above; the API works without it',
};

/**
 * The CLI and the node, bundled into a few files. Without the bundle, two thirds of the startup time go to resolving
 * and compiling 570 modules.
 */
export const BUNDLE = {
  directory: 'dist/bundle',
  builder: 'ops/tools/build-bundle.ts',
  sources: ['src', 'machines', 'package.json'],
  except: ['src/ui', 'src/sim'],
  doing: 'bundling the node, so that it starts quickly …',
  without: 'the bundle could not be built: see above; the node runs from its sources',
};

/** The file next to the build output that records which sources it was built from. It is written last. */
export const STAMP_FILE = 'built-from.json';

/**
 * Returns a fingerprint of the sources: their names, sizes and modification times. This takes a few milliseconds, which
 * is acceptable at startup.
 */
export function stampOf(root, { sources, except, builder }) {
  const entries = [];
  const visit = (path) => {
    const stats = lstatSync(join(root, path), { throwIfNoEntry: false });
    if (stats === undefined || except.includes(path)) return;
    if (!stats.isDirectory()) entries.push(`${path} ${stats.size} ${stats.mtimeMs}`);
    else for (const name of readdirSync(join(root, path)).sort()) visit(`${path}/${name}`);
  };
  for (const path of [...sources, 'package-lock.json', builder]) visit(path);
  return JSON.stringify(entries);
}

function isBuilt(root, artifact) {
  try {
    return readFileSync(join(root, artifact.directory, STAMP_FILE), 'utf8') === stampOf(root, artifact);
  } catch {
    return false;
  }
}

/**
 * Whether an artifact is out of date. Always false in a published package, which has neither build scripts nor sources.
 */
export const needsBuild = (root, artifact) =>
  isClone(root) && existsSync(join(root, artifact.builder)) && !isBuilt(root, artifact);

/**
 * Builds the artifacts that are out of date. A node also runs without them, so a failed build is only reported, and the
 * result is false. A signal during a build ends this process.
 */
export async function ensureBuilt(root, print, artifacts = [BUNDLE, PAGES]) {
  let built = true;
  for (const artifact of artifacts) {
    if (!needsBuild(root, artifact)) continue;
    print(artifact.doing);
    // The build script must not write to this process's stdout, which another program may be parsing.
    const stdio = ['ignore', 2, 2, 'ipc'];
    const node = developmentNode(root);
    const code = await runPreparation(() => runNode(node, [join(root, artifact.builder)], { cwd: root, stdio }));
    if (code === 0) continue;
    print(artifact.without);
    built = false;
  }
  return built;
}

/** Returns the entry file of the CLI: the bundle if it is up to date, otherwise the sources. */
export const commandLine = (root) =>
  isBuilt(root, BUNDLE) ? join(root, BUNDLE.directory, 'main.js') : join(root, 'src/cli/main.ts');
