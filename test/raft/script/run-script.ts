import { createCluster } from '../cluster/cluster.ts';
import { formatClusterEvent } from '../cluster/format.ts';
import { SCRIPT_COMMANDS, type ScriptState, SHOW_COMMANDS } from './commands.ts';
import type { ScriptLine } from './script-file.ts';

/**
 * A command with this suffix prints only effects such as role changes, commits and responses, without messages and log
 * writes.
 */
const BRIEFLY = ', briefly';

/** Runs a golden script. Returns its lines, each command with its actual output. */
export function runScript(path: string, lines: readonly ScriptLine[]): ScriptLine[] {
  const state: ScriptState = { cluster: createCluster({ members: [] }), lastRequestId: 0 };
  return lines.map((line) => {
    if (!line.isCommand) return { ...line, output: [] };
    try {
      return { ...line, output: executeLine(state, line.text) };
    } catch (error) {
      throw new Error(`${path}:${line.row}: ${line.text}`, { cause: error });
    }
  });
}

function executeLine(state: ScriptState, text: string): string[] {
  const brief = text.endsWith(BRIEFLY);
  const command = brief ? text.slice(0, -BRIEFLY.length) : text;
  const show = SHOW_COMMANDS[command];
  if (show !== undefined) return [...show(state.cluster)];
  state.cluster.events = [];
  run(state, command);
  return state.cluster.events
    .filter((event) => !brief || (event.kind === 'effect' && event.effect.type !== 'persist'))
    .map(formatClusterEvent)
    .filter((line) => line !== null);
}

function run(state: ScriptState, command: string): void {
  for (const [pattern, handler] of SCRIPT_COMMANDS) {
    const match = pattern.exec(command);
    if (match === null) continue;
    handler(state, ...match.slice(1));
    return;
  }
  throw new Error('no such command: test/raft/script/commands.ts lists them');
}
