/**
 * Stages the files of the package in dist/package. Sources are compiled, because Node does not strip types in
 * node_modules. The launcher, the operator files and the built dashboard are copied.
 */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ensureBuilt, PAGES, STAMP_FILE } from '../../src/cli/launch/build.mjs';
import { runChild } from '../../src/cli/launch/child.mjs';
import { removeOwn } from '../scripts/remove-own.mjs';
import './client-types.ts';
import { findLinkedFiles } from './linked-files.ts';
import {
  COPIED_FILES,
  createPublishedManifest,
  createShrinkwrap,
  type Lockfile,
  type ProjectManifest,
} from './published-manifest.ts';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const STAGE_DIR = join(ROOT, 'dist', 'package');

/**
 * The tsc arguments that emit declarations for the public entry points. All exports of these files have explicit types,
 * so no other file has to be read.
 */
const DECLARATION_ARGS = [
  ...['--ignoreConfig', '--declaration', '--emitDeclarationOnly', '--isolatedDeclarations', '--noResolve', '--noCheck'],
  ...['--target', 'esnext', '--module', 'nodenext', '--allowImportingTsExtensions', '--rootDir', 'src'],
  ...['--outDir', 'dist/package/dist/types'],
  ...[
    'src/embedded/embedded.ts',
    'src/embedded/types.ts',
    'src/client/client.ts',
    'src/client/errors.ts',
    'src/client/receive.ts',
    'src/client/responses.ts',
    'src/client/types.ts',
  ],
  'src/webhook/webhook.ts',
];

export const readJson = (path: string): unknown => JSON.parse(readFileSync(join(ROOT, path), 'utf8'));

/** Resolves to the exit code of the step that failed, or to 0. */
export async function stagePackage(): Promise<number> {
  removeOwn(STAGE_DIR);
  mkdirSync(STAGE_DIR, { recursive: true });
  for (const args of [['-p', 'tsconfig.dist.json'], DECLARATION_ARGS]) {
    const code = await runChild(join(ROOT, 'node_modules', '.bin', 'tsc'), args, {
      cwd: ROOT,
      stdio: ['ignore', 2, 2],
    });
    if (code !== 0) return code;
  }
  if (!(await ensureBuilt(ROOT, (line) => process.stderr.write(`xcron: ${line}\n`), [PAGES]))) return 1;
  cpSync(join(ROOT, PAGES.directory), join(STAGE_DIR, 'dist', 'ui'), {
    recursive: true,
    // The build stamp lists files that only a clone has.
    filter: (path) => basename(path) !== STAMP_FILE,
  });
  const linkedFiles = findLinkedFiles(ROOT, COPIED_FILES);
  for (const path of [...COPIED_FILES, ...linkedFiles]) {
    mkdirSync(dirname(join(STAGE_DIR, path)), { recursive: true });
    cpSync(join(ROOT, path), join(STAGE_DIR, path), { recursive: true });
  }
  const manifest = readJson('package.json') as ProjectManifest;
  const { optionalDependencies } = readJson('ops/node/package.json') as {
    readonly optionalDependencies: Readonly<Record<string, string>>;
  };
  write('package.json', createPublishedManifest(manifest, linkedFiles));
  write(
    'npm-shrinkwrap.json',
    createShrinkwrap(readJson('package-lock.json') as Lockfile, manifest, optionalDependencies),
  );
  return 0;
}

function write(path: string, content: unknown): void {
  writeFileSync(join(STAGE_DIR, path), `${JSON.stringify(content, null, 2)}\n`);
}
