import { formatTable } from '../../lib/text/table.ts';
import { escapeControlCharacters, truncateText } from '../../lib/text/untrusted-text.ts';
import { formatRanges } from '../../schedule/format-values.ts';
import type { ApiFailure } from '../client/api-client.ts';
import { printRestoreHint } from '../client/restore-hint.ts';
import { formatNamespaceFlag } from '../client/server-options.ts';
import { formatSetTag, getTaskSetNames } from '../client/sets.ts';
import { ACTIVE_TASK_STATES } from '../client/task-requests.ts';
import { formatNameList, type Terminal } from '../terminal.ts';
import type { ImportLinePreview } from './dry-run.ts';
import { IMPORT_KIND_LABELS, type ImportFile, type LineDiagnostic } from './import-entry.ts';
import type { ImportedTask, ImportPlan, RemovedTask } from './import-plan.ts';
import type { ImportLine } from './import-requests.ts';
import type { SettingReport } from './setting-table.ts';
import { findSystemTimeZone, isSameZone } from './system-time-zone.ts';
import { describeBackoffDrift, describeTaskDrift, findTaskDrift } from './task-drift.ts';
import type { ImportCreateResult } from './write-tasks.ts';

export interface ImportOutcome extends ImportCreateResult {
  readonly file: ImportFile;
  /** Lines that fire at different times than in their source scheduler. */
  readonly differences: readonly LineDiagnostic[];
  /** New lines whose schedule is probably a mistake. */
  readonly warnings: readonly LineDiagnostic[];
  readonly plan: ImportPlan;
  readonly removedTasks: readonly RemovedTask[];
  /** Null if the time zone of this machine is unknown. */
  readonly timezone: string | null;
  /** The failure that prevented listing the node's existing tasks, or null. */
  readonly lookupFailure: ApiFailure | null;
  /** The preview of each line. Only set with `--dry-run`. */
  readonly previews?: readonly ImportLinePreview[];
}

/** Whether a task is scheduled or paused. A finished task can no longer be changed. */
const isActive = ({ state }: ImportedTask): boolean => ACTIVE_TASK_STATES.some((active) => active === state);

/**
 * Classifies the lines that already have a task, and reports the tasks that differ from their line or were cancelled.
 */
function classifyExistingTasks({ found }: ImportPlan, options: Pick<ImportOutputOptions, 'namespace'>) {
  const changed: LineDiagnostic[] = [];
  const cancelled: LineDiagnostic[] = [];
  for (const [line, task] of found) {
    if (task.state === 'cancelled') {
      const reason = `task ${task.id} was cancelled, so it is not created again (use --repeat to do so)`;
      cancelled.push({ line: line.line, reason });
    } else if (isActive(task)) {
      const drift = describeTaskDrift(findTaskDrift(line, task), task, formatNamespaceFlag(options));
      for (const reason of [...drift, ...describeBackoffDrift(line, task)]) changed.push({ line: line.line, reason });
    }
  }
  const byLine = (one: LineDiagnostic, other: LineDiagnostic): number => one.line - other.line;
  return {
    changed: changed.sort(byLine),
    cancelled: cancelled.sort(byLine),
    existing: found.size - cancelled.length,
  };
}

const PRINTED_LINES_MAX = 1_000;
const COMMAND_SHOWN_CHARS_MAX = 60;

interface ImportOutputOptions {
  readonly file: string;
  readonly set: string;
  readonly namespace: string | null;
  readonly url: string;
  readonly timezone?: string;
  readonly prune?: true;
  readonly dryRun?: true;
}

export function printImportOutcome(outcome: ImportOutcome, options: ImportOutputOptions, terminal: Terminal): void {
  const { file, plan, removedTasks, lookupFailure, timezone } = outcome;
  const isDryRun = options.dryRun === true;
  const printLines = (reasons: readonly LineDiagnostic[], prefix = ''): void => {
    for (const { line, reason } of reasons.slice(0, PRINTED_LINES_MAX))
      terminal.err(`line ${line}: ${prefix}${escapeControlCharacters(reason)}`);
    if (reasons.length > PRINTED_LINES_MAX) terminal.err(`… and ${reasons.length - PRINTED_LINES_MAX} more lines`);
  };
  printDryRunTable(outcome, terminal);
  for (const message of formatDroppedSettings(file.settings)) terminal.err(message);
  for (const note of file.notes) terminal.err(escapeControlCharacters(note));
  const { changed, cancelled, existing } = classifyExistingTasks(plan, options);
  printLines(changed);
  printLines(cancelled);
  printLines(describeSimilarTasks(outcome));
  printLines(outcome.refused, 'rejected: ');
  for (const [reason, same] of Map.groupBy([...outcome.differences, ...outcome.warnings], (one) => one.reason))
    terminal.err(`line${same.length > 1 ? 's' : ''} ${formatRanges(same.map(({ line }) => line))}: ${reason}`);
  printLines(outcome.unknown, 'outcome unknown: ');
  const ended = removedTasks.filter(({ isPruned, sharedWith }) => isPruned && sharedWith === null);
  const endedIds = ended.map(({ task }) => task.id);
  const paused = outcome.paused === 0 ? '' : `, ${outcome.paused} of them paused`;
  const counts = [`${outcome.created} ${isDryRun ? 'would be created' : 'created'}${paused}`];
  const existingCount = existing + outcome.existing;
  if (existingCount > 0) counts.push(`${existingCount} already created by an earlier import`);
  if (cancelled.length > 0) counts.push(`${cancelled.length} cancelled since then`);
  if (ended.length > 0) counts.push(`${ended.length} no longer in the file ${isDryRun ? 'would be pruned' : 'pruned'}`);
  counts.push(`${outcome.refused.length} rejected`);
  if (outcome.unknown.length > 0) counts.push(`${outcome.unknown.length} unknown`);
  if (outcome.notAttempted > 0) counts.push(`${outcome.notAttempted} not attempted`);
  terminal.out(counts.join(' · '));
  printRemovedTasks(outcome, options, terminal);
  if (!isDryRun) printRestoreHint(terminal, endedIds, options.namespace);
  if (outcome.stopped !== null) terminal.err(`xcron: stopped: ${outcome.stopped.message}`);
  if (isDryRun && lookupFailure !== null) terminal.err(`xcron: not compared with a node: ${lookupFailure.message}`);
  if (!isDryRun) {
    terminal.out('Importing the same lines again does not create duplicate tasks (unless you pass --repeat).');
  }
  // Existing tasks keep their own time zone.
  if (timezone !== null && outcome.created > 0 && file.entries.some((entry) => entry.timezone === null)) {
    const usesMachineZone = options.timezone === undefined && file.kind !== 'cronjob';
    const defaultReason = usesMachineZone
      ? 'the time zone of this machine'
      : 'the time zone of nearly all Kubernetes clusters';
    const note = options.timezone === undefined ? `, ${defaultReason}; use --timezone to change it` : '';
    terminal.out(
      `${IMPORT_KIND_LABELS[file.kind].withoutZone} ${isDryRun ? 'were checked' : 'fire'} in ${timezone}${note}.`,
    );
    // TZ may be set only in this shell. Then cron, which the system starts, does not see it.
    const systemZone = usesMachineZone ? findSystemTimeZone({}).zone : null;
    if (systemZone?.ok === true && !isSameZone(systemZone.value, timezone)) {
      terminal.err(
        `The TZ variable is ${timezone}, but /etc/localtime is ${systemZone.value}: if ${file.kind === 'timer' ? 'systemd' : 'cron'} was not started with this TZ, repeat this import with --timezone ${systemZone.value}`,
      );
    }
  }
  if (isDryRun || outcome.created > 0)
    for (const row of formatSettings(file.settings, isDryRun, terminal.width)) terminal.out(row);
}

/** If the dry-run table would be wider than this, the NEXT column is omitted. */
const TABLE_CHARS_MAX = 100;
const omitNextColumn = (row: readonly string[]): readonly string[] => row.toSpliced(2, 1);

/** Prints the `--dry-run` table: the task that each line would create, next to what the node has now. */
function printDryRunTable({ previews = [], plan, removedTasks, file }: ImportOutcome, terminal: Terminal): void {
  const before = new Map(removedTasks.flatMap(({ task, line }) => (line === null ? [] : [[line, task.job.schedule]])));
  const hasTasks = plan.found.size + removedTasks.length > 0;
  const rows = previews.slice(0, PRINTED_LINES_MAX).map(({ line, when, next }) => {
    const command = escapeControlCharacters(truncateText(line.job.command, COMMAND_SHOWN_CHARS_MAX));
    const task = plan.found.get(line);
    const now = task === undefined ? (before.get(line) ?? '-') : describeCurrentState(line, task);
    return [String(line.line), when, next, command, ...(hasTasks ? [escapeControlCharacters(now)] : [])];
  });
  const head = ['LINE', 'WHEN', 'NEXT', IMPORT_KIND_LABELS[file.kind].column, ...(hasTasks ? ['CURRENT'] : [])];
  const fullTable = formatTable(head, rows, terminal.width, ['NEXT']);
  const isWide = terminal.width === undefined && fullTable.some((row) => row.length > TABLE_CHARS_MAX);
  const shown = isWide ? formatTable(omitNextColumn(head), rows.map(omitNextColumn)) : fullTable;
  if (rows.length > 0) for (const row of shown) terminal.out(row);
  if (previews.length > rows.length) terminal.out(`… and ${previews.length - rows.length} more lines`);
}

function describeCurrentState(line: ImportLine, task: ImportedTask): string {
  if (!isActive(task)) return task.state;
  return formatNameList(findTaskDrift(line, task).map(({ current }) => current)) || 'unchanged';
}

function printRemovedTasks(
  { removedTasks, file: importFile }: ImportOutcome,
  options: ImportOutputOptions,
  terminal: Terminal,
): void {
  const { url, prune, file, set, dryRun } = options;
  const ended = dryRun === true ? 'would be pruned' : 'pruned';
  for (const { task, line, isPruned, sharedWith } of removedTasks.slice(0, PRINTED_LINES_MAX)) {
    const notes = [
      ...(line === null ? [] : [`line ${line.line} now runs it at ${line.job.schedule}`]),
      ...(task.url === url ? [] : [`it calls ${task.url}`]),
      ...(sharedWith === null
        ? []
        : [`the ${IMPORT_KIND_LABELS[importFile.kind].noun} "${sharedWith}" also contains it`]),
    ];
    const jobLabel = `${task.job.schedule} ${truncateText(task.job.command, COMMAND_SHOWN_CHARS_MAX)}`;
    const summary = `${isPruned && sharedWith === null ? ended : 'no longer in the file'}: ${jobLabel}`;
    const message = escapeControlCharacters(notes.length === 0 ? summary : `${summary} (${notes.join('; ')})`);
    if (isPruned) terminal.out(message);
    else terminal.err(message);
  }
  if (removedTasks.length > PRINTED_LINES_MAX) terminal.err(`… and ${removedTasks.length - PRINTED_LINES_MAX} more`);
  if (removedTasks.every(({ isPruned }) => isPruned)) return;
  const setFlag = file === '-' ? ` --set "${escapeControlCharacters(set)}"` : '';
  const isEmpty = importFile.entries.length === 0 && importFile.refused.length === 0;
  const exclusiveIds = removedTasks.filter(({ sharedWith }) => sharedWith === null).map(({ task }) => task.id);
  if (isEmpty && exclusiveIds.length === 0) return;
  // Cancelling by tag would also cancel the tasks that are shared with another crontab.
  const selector =
    exclusiveIds.length === removedTasks.length
      ? `--tag '${escapeControlCharacters(formatSetTag(set))}'`
      : exclusiveIds.join(' ');
  const advice = isEmpty
    ? `"xcron task cancel ${selector}${formatNamespaceFlag(options)}" cancels those that are not in another crontab`
    : `--prune${setFlag} cancels them${prune === true ? ' once all lines are accepted' : ''}`;
  terminal.err(`xcron: tasks from earlier imports that are no longer in the file keep running. ${advice}`);
}

/**
 * Warns about existing tasks that run the same command as a new line. The line may be an edited line of a crontab that
 * was imported under another name, or before crontabs had names.
 */
const describeSimilarTasks = ({ plan, file }: ImportOutcome): readonly LineDiagnostic[] =>
  [...plan.similar].map(([{ line }, task]) => {
    const [set] = getTaskSetNames(task);
    const note = set === undefined ? '' : ` for the ${IMPORT_KIND_LABELS[file.kind].noun} "${set}"`;
    const reason = `task ${task.id} runs this command at ${task.job.schedule}${note}, and keeps running. If this line replaces it: xcron task cancel ${task.id}`;
    return { line, reason };
  });

export function toImportOutcomeJson(
  outcome: ImportOutcome,
  { dryRun, namespace, set }: Pick<ImportOutputOptions, 'dryRun' | 'namespace' | 'set'>,
): Readonly<Record<string, unknown>> {
  const { changed, cancelled, existing } = classifyExistingTasks(outcome.plan, { namespace });
  return {
    dry_run: dryRun === true,
    namespace,
    set,
    timezone: outcome.timezone,
    created: outcome.created,
    paused: outcome.paused,
    existing: existing + outcome.existing,
    not_tried: outcome.notAttempted,
    changed,
    cancelled,
    without_line: outcome.removedTasks.map(({ task, line, isPruned, sharedWith }) => ({
      ...{ id: task.id, ...task.job, url: task.url },
      ...{ line: line?.line ?? null, ended: isPruned && sharedWith === null },
    })),
    elsewhere: describeSimilarTasks(outcome),
    refused: outcome.refused.map(({ line, reason }) => ({ line, reason })),
    unknown: outcome.unknown,
    other_times: outcome.differences,
    not_used: outcome.file.settings
      .filter(({ handling }) => handling === 'dropped')
      .map(({ line, name }) => ({ line, name })),
    settings: groupSettings(outcome.file.settings).map(({ name, isDefault, handling, effect, lines }) => ({
      ...{ name, default: isDefault, handling, effect, lines },
    })),
    notes: outcome.file.notes,
    ...(outcome.warnings.length === 0 ? {} : { warnings: outcome.warnings }),
    ...(outcome.stopped === null ? {} : { stopped: outcome.stopped.message }),
  };
}

const ROWS_MAX = 1_000;
const NAME_CHARS_MAX = 60;
const LINES_CHARS_MAX = 40;

interface SettingGroup extends Omit<SettingReport, 'line'> {
  readonly lines: readonly number[];
}

/** Merges the reports that differ only in their line. */
function groupSettings(reports: readonly SettingReport[]): readonly SettingGroup[] {
  const groups = Map.groupBy(reports, ({ name, effect }) => `${name}\n${effect}`);
  return [...groups.values()].flatMap(([first, ...rest]) =>
    first === undefined ? [] : [{ ...first, lines: sortLines([first, ...rest].map(({ line }) => line)) }],
  );
}

const sortLines = (lines: readonly number[]): readonly number[] =>
  [...new Set(lines)].sort((one, other) => one - other);
const formatLines = (lines: readonly number[]): string => truncateText(formatRanges(lines), LINES_CHARS_MAX);
const formatLocation = (lines: readonly number[]): string => `line${lines.length > 1 ? 's' : ''} ${formatLines(lines)}`;
const formatName = (name: string): string => escapeControlCharacters(truncateText(name, NAME_CHARS_MAX));
const formatEffect = (effect: string): string => escapeControlCharacters(effect.replaceAll('`', ''));

const limitRows = (rows: readonly string[]): readonly string[] =>
  rows.length > ROWS_MAX ? [...rows.slice(0, ROWS_MAX), `… and ${rows.length - ROWS_MAX} more`] : rows;

/** Formats one warning for each reason, which names all settings that are dropped for it. */
function formatDroppedSettings(reports: readonly SettingReport[]): readonly string[] {
  const dropped = reports.filter(({ handling }) => handling === 'dropped');
  const warnings = [...Map.groupBy(dropped, ({ effect }) => effect)].map(([effect, same]) => {
    const names = limitRows([...new Set(same.map(({ name }) => formatName(name)))]);
    const location = formatLocation(sortLines(same.map(({ line }) => line)));
    return `${location}: ${names.join(', ')} ${names.length > 1 ? 'are' : 'is'} ignored: ${formatEffect(effect)}`;
  });
  return limitRows(warnings);
}

/** Formats the settings that are not dropped: all of them as a table for a dry run, otherwise the approximated ones. */
function formatSettings(reports: readonly SettingReport[], isDryRun: boolean, width?: number): readonly string[] {
  const groups = groupSettings(
    reports.filter(({ handling }) => (isDryRun ? handling !== 'dropped' : handling === 'approximated')),
  );
  const label = ({ name, isDefault }: SettingGroup): string => `${formatName(name)}${isDefault ? ' (default)' : ''}`;
  if (!isDryRun)
    return limitRows(
      groups.map((one) => `${formatLocation(one.lines)}: ${label(one)} is approximated: ${formatEffect(one.effect)}`),
    );
  const rows = groups.map((one) => [formatLines(one.lines), label(one), one.handling, formatEffect(one.effect)]);
  return rows.length === 0
    ? []
    : ['', ...limitRows(formatTable(['LINES', 'SETTING', 'HANDLING', 'TASK'], rows, width))];
}
