import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runChild, runPreparation } from '../../../src/cli/launch/child.mjs';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** Reads a file of the project. `path` is relative to its root. */
export const readJson = (path: string): unknown => JSON.parse(readFileSync(join(ROOT, path), 'utf8'));

export const writeJson = (path: string, content: unknown): void =>
  writeFileSync(path, `${JSON.stringify(content, null, 2)}\n`);

/** Runs the project's compiler with its output on stderr, and resolves to its exit code. */
export const runTsc = (args: readonly string[]): Promise<number> =>
  runPreparation(() =>
    runChild(join(ROOT, 'node_modules', '.bin', 'tsc'), args, { cwd: ROOT, stdio: ['ignore', 2, 2] }),
  );
