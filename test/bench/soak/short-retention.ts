import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BUNDLE, commandLine, ensureBuilt } from '../../../src/cli/launch/build.mjs';
import { ROOT } from '../../support/project-files.ts';
import { createTempDir } from '../own-servers.ts';

const RETENTION_MS = 120_000;
/** No setting can shorten these, because retries depend on them. */
const CONSTANTS = ['FINISHED_TASK_RETENTION_MS', 'IDEMPOTENCY_KEY_RETENTION_MS', 'COMMAND_RESULT_RETENTION_MS'];

/** Builds a copy of the node that keeps finished tasks and keys for two minutes. Returns the path of its CLI. */
export async function buildWithShortRetention(cleanup: AsyncDisposableStack): Promise<string> {
  const copy = createTempDir(cleanup, 'sources');
  for (const path of ['src', 'machines', 'ops/tools', 'package.json', 'package-lock.json', 'tsconfig.json'])
    cpSync(join(ROOT, path), join(copy, path), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'));
  const limits = join(copy, 'src/tasks/limits.ts');
  let text = readFileSync(limits, 'utf8');
  for (const name of CONSTANTS) {
    const definition = new RegExp(`(?<=export const ${name} = ).*(?=;)`);
    if (!definition.test(text)) throw new Error(`src/tasks/limits.ts does not define ${name}`);
    text = text.replace(definition, String(RETENTION_MS));
  }
  writeFileSync(limits, text);
  // A node that runs from its sources needs 90 MB more.
  if (!(await ensureBuilt(copy, console.error, [BUNDLE]))) throw new Error('the copy could not be bundled');
  return commandLine(copy);
}
