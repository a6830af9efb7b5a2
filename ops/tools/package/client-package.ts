/**
 * Stages the package `xcron-client`: the client, the job API and webhook verification, without dependencies. The sources
 * are compiled twice, to ESM and to CommonJS, and each copy has its own type declarations.
 */
import { copyFileSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { removeOwn } from '../remove-own.mjs';
import { ROOT, readJson, runTsc, writeJson } from './project-files.ts';
import { createClientManifest, type ProjectManifest } from './published-manifest.ts';

const FORMATS = { esm: [], cjs: ['--module', 'commonjs', '--verbatimModuleSyntax', 'false'] } as const;
/** Editors show the comments of the declarations, so the JavaScript needs no second copy. */
const OUTPUTS = [['--removeComments', '--declaration', 'false'], ['--emitDeclarationOnly']] as const;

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
  for (const name of globSync('**/*.d.ts', { cwd: directory })) {
    const path = join(directory, name);
    // tsc leaves `.ts` in the imports of declarations, although the package has no such files.
    writeFileSync(path, readFileSync(path, 'utf8').replace(/(['"]\.\.?\/[^'"]+)\.ts(?=['"])/g, '$1.js'));
  }
  writeJson(join(directory, 'package.json'), createClientManifest(readJson('package.json') as ProjectManifest));
  writeJson(join(directory, 'cjs', 'package.json'), { type: 'commonjs', sideEffects: false });
  copyFileSync(join(ROOT, 'LICENSE'), join(directory, 'LICENSE'));
  copyFileSync(join(ROOT, 'ops/tools/package/client-readme.md'), join(directory, 'README.md'));
  return 0;
}
