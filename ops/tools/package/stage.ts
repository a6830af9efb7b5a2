/**
 * Stages the files of the package in dist/package. Sources are compiled, because Node does not strip types in
 * node_modules. The launcher, the operator files and the built dashboard are copied.
 */
import { cpSync, globSync, mkdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ensureBuilt, PAGES, STAMP_FILE } from '../../../src/cli/launch/build.mjs';
import { removeOwn } from '../remove-own.mjs';
import { stageClientPackage } from './client-package.ts';
import './client-types.ts';
import { findLinkedFiles } from './linked-files.ts';
import { ROOT, readJson, runTsc, writeJson } from './project-files.ts';
import {
  COPIED_FILES,
  createPublishedManifest,
  createShrinkwrap,
  type Lockfile,
  type ProjectManifest,
} from './published-manifest.ts';

export const STAGE_DIR = join(ROOT, 'dist', 'package');
export const CLIENT_STAGE_DIR = join(ROOT, 'dist', 'client-package');

/**
 * The tsc arguments that emit declarations for the embedded node. All exports of these files have explicit types, so
 * no other file has to be read.
 */
const DECLARATION_ARGS = [
  ...['--ignoreConfig', '--declaration', '--emitDeclarationOnly', '--isolatedDeclarations', '--noResolve', '--noCheck'],
  ...['--target', 'esnext', '--module', 'nodenext', '--allowImportingTsExtensions', '--rootDir', 'src'],
  ...['--outDir', 'dist/package/dist/types'],
  ...['src/embedded/embedded.ts', 'src/embedded/types.ts'],
];

/** Resolves to the exit code of the step that failed, or to 0. */
export const stagePackages = async (): Promise<number> =>
  (await stageClientPackage(CLIENT_STAGE_DIR)) || (await stageFullPackage());

async function stageFullPackage(): Promise<number> {
  removeOwn(STAGE_DIR);
  mkdirSync(STAGE_DIR, { recursive: true });
  for (const args of [['-p', 'tsconfig.dist.json'], DECLARATION_ARGS]) {
    const code = await runTsc(args);
    if (code !== 0) return code;
  }
  // `xcron/client` and `xcron/webhook` use the declarations of the client package.
  for (const name of globSync('**/*.d.ts', { cwd: join(CLIENT_STAGE_DIR, 'esm') }))
    cpSync(join(CLIENT_STAGE_DIR, 'esm', name), join(STAGE_DIR, 'dist', 'types', name));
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
  const { optionalDependencies } = readJson('ops/tools/node/package.json') as {
    readonly optionalDependencies: Readonly<Record<string, string>>;
  };
  writeJson(join(STAGE_DIR, 'package.json'), createPublishedManifest(manifest, linkedFiles));
  writeJson(
    join(STAGE_DIR, 'npm-shrinkwrap.json'),
    createShrinkwrap(readJson('package-lock.json') as Lockfile, manifest, optionalDependencies),
  );
  return 0;
}
