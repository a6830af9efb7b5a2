import { resolve } from 'node:path';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import type { EntryRange, SuspectTask, TaskIdAndName } from '../../node/recovery/salvage/replay.ts';
import { type RescueReport, rescueStore } from '../../node/recovery/salvage/rescue-command.ts';
import type { BlockedTask } from '../../node/recovery/salvage/safeguards.ts';
import type { StateLoss } from '../../node/recovery/salvage/state-losses.ts';
import type { StateKindName } from '../../tasks/state-kinds.ts';
import { EXIT_CODES, type ExitCode, printError } from '../action.ts';
import { formatNameList, type Terminal } from '../terminal.ts';
import { createStepPrinter, handleStorageErrors } from './store-maintenance.ts';

/**
 * `xcron store rescue`. The exit code is 0 if everything was saved, 1 if nothing was written, and 74 if tasks or other
 * state are lost or unverified, which are then listed.
 */
export async function runRescue(dataDir: string, terminal: Terminal, file: string): Promise<ExitCode> {
  return handleStorageErrors(terminal, undefined, async () => {
    const result = await rescueStore(dataDir, file, Date.now(), createStepPrinter(terminal));
    if (!result.ok)
      return printError(terminal, EXIT_CODES.refused, `nothing was saved: ${escapeControlCharacters(result.error)}`);
    const { tasks, doubtful } = result.value;
    const losses = [...describeTaskLosses(result.value), ...describeStateLosses(result.value)];
    const summary = losses.length === 0 ? 'every row verified' : 'but some data is lost or unverified';
    const verified = doubtful.length === 0 ? summary : `${doubtful.length} of them suspect`;
    terminal.out(`${escapeControlCharacters(resolve(file))}: ${tasks} ${tasks === 1 ? 'task' : 'tasks'}, ${verified}.`);
    for (const line of losses.length === 0 ? ['No task is missing.'] : losses) terminal.out(line);
    for (const line of describeUncommittedRisk(result.value)) terminal.out(line);
    terminal.out(
      `"xcron store restore ${escapeControlCharacters(shellQuote(file))} --data-dir EMPTY" creates a node with these tasks.`,
    );
    return losses.length === 0 ? EXIT_CODES.done : EXIT_CODES.storage;
  });
}

const section = (heading: string, lines: readonly string[]): readonly string[] =>
  lines.length === 0 ? [] : [heading, ...lines];

function describeTaskLosses({ missing, missingAtMost, doubtful, lostEntries }: RescueReport): readonly string[] {
  const changed = doubtful.filter(({ doubt }) => doubt === 'change');
  const created = doubtful.filter(({ doubt }) => doubt === 'creation');
  return [
    ...lostEntries.map(describeLostRange),
    ...describeMissingTasks(missing, missingAtMost),
    ...section(
      `Suspect: ${changed.length}. The lost entries may have changed or deleted these tasks. They are saved as paused: check them, and resume them:`,
      changed.map(formatTaskLine),
    ),
    ...section(
      `Suspect: ${created.length}. The data of these tasks is partly corrupt, or cannot be verified. They are saved as paused. Review each one, including its id, URL and body, before you resume it:`,
      created.map((task) => `${formatTaskLine(task)}${describeCorruptFields(task)}`),
    ),
  ];
}

function describeStateLosses(report: RescueReport): readonly string[] {
  const { stateLosses, blocked, rebuiltExpectations, hasPausedScheduling, removedTokens } = report;
  const listKinds = (status: StateLoss['status']): readonly string[] =>
    stateLosses.filter((loss) => loss.status === status).map(formatLossLine);
  return [
    ...section('Lost state:', listKinds('lost')),
    ...section('Unverified state, which may be lost, changed or out of date:', listKinds('unverified')),
    ...section(
      `Paused: ${blocked.length}. A calendar or a limit of these tasks is missing. Create it again, then resume them:`,
      blocked.map((task) => `${formatTaskLine(task)}  (${formatMissingSettings(task)})`),
    ),
    ...(rebuiltExpectations === 0 ? [] : [`Expectations rebuilt from their tasks: ${rebuiltExpectations}.`]),
    ...(removedTokens.length === 0
      ? []
      : [`Tokens removed, because their permissions cannot be verified: ${formatNames(removedTokens)}.`]),
    ...(hasPausedScheduling
      ? [
          'All scheduling is saved as paused, because a pause may have been lost. After the restore, check the state listed above, then run "xcron cluster resume".',
        ]
      : []),
  ];
}

/** What a loss means for the operator, if the name of the kind does not make it obvious. */
const LOSS_EFFECTS: Partial<Record<StateKindName, string>> = {
  retention: 'without them, the node deletes history by the default retention as soon as it starts',
  tokens: 'create missing tokens again, and repeat recent revocations',
  signingKeys: 'without them, jobs in flight cannot report their results',
  ledgers: 'reports may have gaps',
  finishedTasks: 'without its record, a finished task runs again if it is applied again',
  idempotencyKeys: 'without its key, a repeated request takes effect again',
};

function formatLossLine({ kind, names }: StateLoss): string {
  const effect = LOSS_EFFECTS[kind.name];
  const list = names.length === 0 ? '' : `: ${formatNames(names)}`;
  return `  ${kind.label}${list}${effect === undefined ? '' : `  (${effect})`}`;
}

const NAMES_LISTED_MAX = 200;

function formatNames(names: readonly string[]): string {
  // Row keys separate their components with line breaks.
  const escaped = names.map((name) => escapeControlCharacters(name.replaceAll('\n', '/')));
  return formatNameList(escaped, NAMES_LISTED_MAX);
}

const formatMissingSettings = ({ missing }: BlockedTask): string =>
  missing.map(({ type, name }) => `${type} ${escapeControlCharacters(name)}`).join(', ');

function describeMissingTasks(missing: readonly TaskIdAndName[], atMost: number | null): readonly string[] {
  const known = missing.length;
  const list = missing.map(formatTaskLine);
  if (atMost !== null && atMost > known) {
    const summary = `Missing: up to ${atMost}. It is unknown which ones`;
    return known === 0 ? [`${summary}.`] : [`${summary}, except for these ${known}. Create them again:`, ...list];
  }
  return [
    ...section(`Missing: ${known}. Create them again:`, list),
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
