import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { readPackageManifest } from '../../server/version.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';

export function addDebugCommands(program: Command, run: ActionRunner): void {
  const debug = program
    .command('debug')
    .description('print the state machines, or the debugger and the sandbox that every node serves');
  debug
    .command('graph')
    .argument('[MACHINE]', 'name of one machine (default: all)')
    .description('print the state machines of a node as Mermaid diagrams')
    .action((name: string | undefined) => run((context) => printGraph(name, context)));
  debug
    .command('page')
    .description(
      'print the debugger as a single HTML file, which opens saved traces in a browser without a node: … > debugger.html',
    )
    .action(() => run(async (context) => printPage('debugger', context)));
  debug
    .command('sandbox')
    .description('print the sandbox, in which three nodes run in the browser, as a single HTML file: … > sandbox.html')
    .action(() => run(async (context) => printPage('sandbox', context)));
}

/** Prints the state machines of this build, which are the same ones that a node runs. */
async function printGraph(name: string | undefined, { terminal }: CommandContext): Promise<ExitCode> {
  const { machines } = await import('../../../machines/all.ts');
  const { toMermaid } = await import('../../../machines/mermaid.ts');
  const names = name === undefined ? Object.keys(machines) : [name];
  for (const machineName of names) {
    const machine = Object.hasOwn(machines, machineName) ? machines[machineName] : undefined;
    if (machine === undefined) {
      terminal.err(`xcron: machine "${machineName}" does not exist; available: ${Object.keys(machines).join(', ')}`);
      return EXIT_CODES.usage;
    }
    // If there are several diagrams, each begins with its name as a Mermaid comment.
    if (names.length > 1) terminal.out(`%% ${machineName}`);
    terminal.out(toMermaid(machine));
  }
  return EXIT_CODES.done;
}

/**
 * Prints a page of this build as a self-contained HTML file that makes no requests. The debugger reads this build's
 * trace format, and the sandbox runs this build's Raft implementation.
 */
function printPage(name: 'debugger' | 'sandbox', { terminal }: CommandContext): ExitCode {
  const path = join(readPackageManifest().root, 'dist', 'ui', 'alone', `${name}.html`);
  try {
    terminal.out(readFileSync(path, 'utf8').trimEnd());
  } catch {
    terminal.err(`xcron: the ${name} page is not built: ${path} does not exist. In a clone, "npm run ui" builds it.`);
    return EXIT_CODES.refused;
  }
  return EXIT_CODES.done;
}
