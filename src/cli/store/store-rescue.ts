import { resolve } from 'node:path';
import type { EntryRange, SuspectTask, TaskIdAndName } from '../../recovery/salvage/replay.ts';
import { type RescueReport, rescueStore } from '../../recovery/salvage/rescue-command.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { escapeControlCharacters } from '../terminal.ts';
import { handleStorageErrors } from './store-maintenance.ts';

/**
 * `xcron store rescue`. The exit code is 0 if all tasks were saved, 1 if nothing was written, and 74 if some tasks are
 * missing, which are then listed.
 */
export async function runRescue(
  file: string,
  { dataDir, backup }: { readonly dataDir: string; readonly backup?: string },
  { terminal }: CommandContext,
): Promise<ExitCode> {
  return handleStorageErrors(terminal, undefined, async () => {
    const result = await rescueStore(backup ?? dataDir, file, Date.now(), (text) => {
      if (terminal.errIsTty) terminal.err(text);
    });
    if (!result.ok) {
      terminal.err(`xcron: nothing was saved: ${escapeControlCharacters(result.error)}`);
      return EXIT_CODES.refused;
    }
    const { tasks, doubtful } = result.value;
    const verified = doubtful.length === 0 ? 'every row verified' : `${doubtful.length} of them suspect`;
    terminal.out(`${escapeControlCharacters(resolve(file))}: ${tasks} ${tasks === 1 ? 'task' : 'tasks'}, ${verified}.`);
    const losses = describeLosses(result.value);
    for (const line of losses.length === 0 ? ['No task is missing.'] : losses) terminal.out(line);
    for (const line of describeUncommittedRisk(result.value)) terminal.out(line);
    terminal.out(
      `"xcron store restore ${escapeControlCharacters(file)} --data-dir EMPTY" creates a node with these tasks.`,
    );
    return losses.length === 0 ? EXIT_CODES.done : EXIT_CODES.storage;
  });
}

/** Describes what the rescue lost. The result is empty only if it is certain that nothing was lost. */
function describeLosses({
  missing,
  missingAtMost,
  doubtful,
  lostEntries,
  hasSettings,
}: RescueReport): readonly string[] {
  const changed = doubtful.filter(({ doubt }) => doubt === 'change');
  const created = doubtful.filter(({ doubt }) => doubt === 'creation');
  return [
    ...lostEntries.map(describeLostRange),
    ...describeMissingTasks(missing, missingAtMost),
    ...(changed.length === 0
      ? []
      : [
          `Suspect: ${changed.length}. The lost entries may have changed or deleted these tasks. They are saved as paused: check them, and resume them:`,
          ...changed.map(formatTaskLine),
        ]),
    ...(created.length === 0
      ? []
      : [
          `Suspect: ${created.length}. The data of these tasks is partly corrupt, or cannot be verified. They are saved as paused. Review each one, including its id, URL and body, before you resume it:`,
          ...created.map((task) => `${formatTaskLine(task)}${describeCorruptFields(task)}`),
        ]),
    ...(hasSettings && lostEntries.length === 0
      ? []
      : [
          'Limits, calendars, target settings, health checks, tokens and a cluster-wide pause may be lost or out of date. "xcron store restore --paused" lets you check them first.',
        ]),
  ];
}

function describeMissingTasks(missing: readonly TaskIdAndName[], atMost: number | null): readonly string[] {
  const known = missing.length;
  const list = missing.map(formatTaskLine);
  if (atMost !== null && atMost > known) {
    const summary = `Missing: up to ${atMost}. It is unknown which ones`;
    return known === 0 ? [`${summary}.`] : [`${summary}, except for these ${known}. Create them again:`, ...list];
  }
  return [
    ...(known === 0 ? [] : [`Missing: ${known}. Create them again:`, ...list]),
    ...(atMost === null ? ['More tasks may be missing: it is unknown which, or how many.'] : []),
  ];
}

const describeCorruptFields = ({ wrong }: SuspectTask): string =>
  wrong.length === 0
    ? ''
    : `  (known to be corrupt, and reset to the default: ${wrong.map(escapeControlCharacters).join(', ')})`;

function describeUncommittedRisk({ record }: RescueReport): readonly string[] {
  const voters = record.configuration?.members.filter(({ kind }) => kind === 'voter') ?? [];
  return voters.length > 1
    ? ['This node was one of several voters: the last changes in its log are saved even if they were never committed.']
    : [];
}

const formatTaskLine = ({ taskId, name }: TaskIdAndName): string =>
  `  ${taskId}${name === null ? '' : `  ${escapeControlCharacters(name)}`}`;

function describeLostRange({ from, through }: EntryRange): string {
  const unknown = 'It is unknown which tasks those entries created, changed or deleted.';
  if (through === null) return `Lost: everything after entry ${from - 1} of the log, if there was more. ${unknown}`;
  if (from === 1) return `Everything before entry ${through + 1} is lost: it is unknown which tasks are affected.`;
  return `Lost: ${from === through ? `entry ${from}` : `entries ${from} to ${through}`} of the log. ${unknown}`;
}
