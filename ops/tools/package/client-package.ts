/**
 * Stages the package `xcron-client`: the client, the job API and webhook verification, without dependencies. The sources
 * are compiled twice, to ESM and to CommonJS, and each copy has its own type declarations.
 */
import { copyFileSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { removeOwn } from '../remove-own.mjs';
import { ROOT, readJson, runTsc, writeJson } from './project-files.ts';
import { createClientManifest, type ProjectManifest } from './published-manifest.ts';

const FORMATS = { esm: [], cjs: ['--module', 'commonjs', '--verbatimModuleSyntax', 'false'] } as const;
/** Editors show the comments of the declarations, so the JavaScript needs no second copy. */
const OUTPUTS = [['--removeComments', '--declaration', 'false'], ['--emitDeclarationOnly']] as const;
const ENTRY_DECLARATIONS = '*/{client/client,webhook/webhook}.d.ts';
const RELATIVE_IMPORT = /(?<=['"])(\.\.?\/[^'"]+)\.ts(?=['"])/g;

/** Resolves to the exit code of the step that failed, or to 0. */
export async function stageClientPackage(directory: string): Promise<number> {
  removeOwn(directory);
  mkdirSync(directory, { recursive: true });
  for (const [format, formatArgs] of Object.entries(FORMATS)) {
    for (const outputArgs of OUTPUTS) {
      const project = ['-p', 'ops/tools/package/tsconfig.client.json', '--outDir', join(directory, format)];
      const code = await runTsc([...project, ...formatArgs, ...outputArgs]);
      if (code !== 0) return code;
    }
  }
  finishDeclarations(directory);
  writeJson(join(directory, 'package.json'), createClientManifest(readJson('package.json') as ProjectManifest));
  writeJson(join(directory, 'cjs', 'package.json'), { type: 'commonjs', sideEffects: false });
  copyFileSync(join(ROOT, 'LICENSE'), join(directory, 'LICENSE'));
  copyFileSync(join(ROOT, 'ops/tools/package/client-readme.md'), join(directory, 'README.md'));
  return 0;
}

/** Corrects the imports of the declarations that the entry points reach, and removes the others, which `exports` hides. */
function finishDeclarations(directory: string): void {
  const find = (pattern: string): string[] =>
    globSync(pattern, { cwd: directory }).map((name) => join(directory, name));
  const reached = new Set(find(ENTRY_DECLARATIONS));
  for (const path of reached) {
    const text = readFileSync(path, 'utf8');
    for (const [, module] of text.matchAll(RELATIVE_IMPORT)) reached.add(join(dirname(path), `${module}.d.ts`));
    // tsc leaves `.ts` in the imports of declarations, although the package has no such files.
    writeFileSync(path, text.replace(RELATIVE_IMPORT, '$1.js'));
  }
  for (const path of find('**/*.d.ts')) if (!reached.has(path)) rmSync(path);
}
