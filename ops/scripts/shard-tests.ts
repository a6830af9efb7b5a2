import { mkdirSync, writeFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { removeOwn } from './remove-own.mjs';

/**
 * The number of processes for each slow test directory. Loading the modules costs a process one to three seconds of CPU
 * time, which all of its files share. With fewer processes, one core would be idle at the end. These directories start
 * complete nodes and take long, so they run first.
 */
const SLOW_GROUPS: Readonly<Record<string, number>> = { e2e: 1, cli: 1, store: 2, node: 3 };
/** The test directories of a node's subsystems, which share the processes of `node`. */
const SUBSYSTEMS = /^(?:replication|rpc|scheduler|leader|recovery|observability|service|cluster)$/;
const DEFAULT_GROUP = { name: 'others', processes: 2 };

/**
 * Shards `files` (each `test/DIRECTORY/…`) into a few generated test files in `directory`. Each original file becomes
 * its own suite, so its hooks apply only to its own tests, with a timeout of `fileMsMax`.
 */
export function shardTestFiles(files: readonly string[], directory: string, fileMsMax: number): string[] {
  removeOwn(directory);
  mkdirSync(directory, { recursive: true });
  const groupOf = (file: string): string => (file.split(sep)[1] ?? '').replace(SUBSYSTEMS, 'node');
  const groups = Map.groupBy(files, (file) => (groupOf(file) in SLOW_GROUPS ? groupOf(file) : DEFAULT_GROUP.name));
  const shards = [...Object.entries(SLOW_GROUPS), [DEFAULT_GROUP.name, DEFAULT_GROUP.processes] as const].flatMap(
    ([group, processes]) => {
      const members = groups.get(group) ?? [];
      return Array.from({ length: Math.min(processes, members.length) }, (_, process) => ({
        group,
        members: members.filter((_, position) => position % processes === process),
      }));
    },
  );
  return shards.map(({ group, members }, at) => {
    // The test runner runs files in the order of their names.
    const path = join(directory, `${String(at + 1).padStart(2, '0')}-${group}.test.mjs`);
    const suites = members.map((file) => {
      const url = pathToFileURL(file).href;
      return `describe(${JSON.stringify(file)}, { timeout: ${fileMsMax} }, () => import(${JSON.stringify(url)}));\n`;
    });
    const exitHook = `import { endWhenDone } from ${JSON.stringify(import.meta.resolve('./exit-on-leaked-handles.ts'))};\nendWhenDone();\n`;
    writeFileSync(path, `import { describe } from 'node:test';\n${exitHook}${suites.join('')}`);
    return path;
  });
}
