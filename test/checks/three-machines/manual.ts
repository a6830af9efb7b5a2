/** Runs the commands of the manual as they are printed, with this network's addresses. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { extractCodeBlocks } from '../../e2e/docs-commands.ts';
import { readProjectFile } from '../../support/project-files.ts';
import type { Cluster, Machine } from './cluster.ts';
import { createHost, formatHostAddress, runShell } from './network.ts';

/** The hosts have no SSH server. The home directory of each is the directory with its address as the name. */
const SCP = `scp() { local to=\${!#}; cp "\${@:1:$#-1}" "\${to%%:*}/\${to#*:}"; }`;

/** Returns the code blocks between a heading and the next one. */
export function readBlocks(heading: string, page = 'docs/high-availability.md'): readonly string[] {
  const sections = readProjectFile(page).split(/^##+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? assert.fail(`${page}: no "${heading}"`);
  return extractCodeBlocks(section).map(({ source }) => source);
}

/** Runs commands on the operator's computer. */
export const runAsOperator = (cluster: Cluster, commands: string): Promise<string> =>
  cluster.run(`${SCP}\n${commands.replace(/HOST(\d)/g, (_, number) => formatHostAddress(Number(number)))}`);

export async function runOnMachine({ directory, host }: Machine, commands: string): Promise<void> {
  const { code, output } = await runShell(commands, directory, host);
  assert.equal(code, 0, `${commands}\n${output}`);
}

/** Creates the machine that the manual calls HOST followed by `number`. */
export async function createMachine(cluster: Cluster, name: string, number: number): Promise<Machine> {
  const host = await createHost(number);
  const directory = join(cluster.directory, host.address);
  mkdirSync(directory);
  return { name, host, natsHost: host, directory, isSenderNode: name.startsWith('w') };
}
