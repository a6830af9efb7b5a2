import { formatRanges } from '../../schedule/words.ts';
import type { Failure } from '../client/api-client.ts';
import { inNamespace } from '../client/server-options.ts';
import { setsOf, tagOfSet } from '../client/sets.ts';
import { LIVING } from '../client/task-requests.ts';
import { listed, printable, shortened, type Terminal, table } from '../terminal.ts';
import { changesInWords, changesOf } from './import-changes.ts';
import type { ReadLine } from './import-dry-run.ts';
import { type ImportFile, KINDS, type LineReason } from './import-entry.ts';
import type { Created } from './import-lines.ts';
import type { GoneTask, ImportPlan, MadeTask } from './import-plan.ts';
import type { ImportLine } from './import-requests.ts';
import { otherZoneOfSystem } from './machine-zone.ts';

interface Outcome extends Created {
  readonly file: ImportFile;
  /** Lines that fire at other times than where they come from. */
  readonly differences: readonly LineReason[];
  readonly plan: ImportPlan;
  readonly gone: readonly GoneTask[];
  readonly timezone: string;
  /** The reason why the node could not say which tasks it has. */
  readonly unread: Failure | null;
  /** Only with `--dry-run`. */
  readonly read?: readonly ReadLine[];
}

/** What is over can no longer be changed. */
const isLiving = ({ state }: MadeTask): boolean => LIVING.some((living) => living === state);

/** Lines that have a task already, and what is to know about it. */
function judgeFound({ found }: ImportPlan, asked: Pick<Asked, 'namespace'>) {
  const changed: LineReason[] = [];
  const cancelled: LineReason[] = [];
  for (const [line, task] of found) {
    if (task.state === 'cancelled') {
      const reason = `task ${task.id} was cancelled, so it is not created again (use --repeat to do so)`;
      cancelled.push({ line: line.line, reason });
    } else if (isLiving(task)) {
      for (const reason of changesInWords(changesOf(line, task), task, inNamespace(asked)))
        changed.push({ line: line.line, reason });
    }
  }
  const inOrder = (one: LineReason, other: LineReason): number => one.line - other.line;
  return {
    changed: changed.sort(inOrder),
    cancelled: cancelled.sort(inOrder),
    existing: found.size - cancelled.length,
  };
}

const LINES_SAID_MAX = 1_000;
const COMMAND_CHARS_SHOWN = 60;

interface Asked {
  readonly file: string;
  readonly set: string;
  readonly namespace: string | null;
  readonly url: string;
  readonly timezone?: string;
  readonly prune?: true;
  readonly dryRun?: true;
}

export function sayOutcome(outcome: Outcome, options: Asked, terminal: Terminal): void {
  const { file, plan, gone, unread, timezone } = outcome;
  const isDryRun = options.dryRun === true;
  const say = (reasons: readonly LineReason[], words: (reason: string) => string): void => {
    for (const { line, reason } of reasons.slice(0, LINES_SAID_MAX))
      terminal.err(`line ${line}: ${words(printable(reason))}`);
    if (reasons.length > LINES_SAID_MAX) terminal.err(`… and ${reasons.length - LINES_SAID_MAX} more lines`);
  };
  sayRead(outcome, terminal);
  say(
    file.unused.map(({ line, name, reason }) => ({ line, reason: `${name}=… is ignored: ${reason}` })),
    (reason) => reason,
  );
  for (const note of file.notes) terminal.err(printable(note));
  const { changed, cancelled, existing } = judgeFound(plan, options);
  say(changed, (reason) => reason);
  say(cancelled, (reason) => reason);
  say(alikeReasons(outcome), (reason) => reason);
  say(outcome.refused, (reason) => `refused: ${reason}`);
  for (const [reason, same] of Map.groupBy(outcome.differences, (one) => one.reason))
    terminal.err(`line${same.length > 1 ? 's' : ''} ${formatRanges(same.map(({ line }) => line))}: ${reason}`);
  say(outcome.unknown, (reason) => `outcome unknown: ${reason}`);
  const ended = gone.filter(({ isEnded, sharedWith }) => isEnded && sharedWith === null).length;
  const paused = outcome.paused === 0 ? '' : `, ${outcome.paused} of them paused`;
  const counts = [`${outcome.created} ${isDryRun ? 'would be created' : 'created'}${paused}`];
  const there = existing + outcome.existing;
  if (there > 0) counts.push(`${there} already created by an earlier import`);
  if (cancelled.length > 0) counts.push(`${cancelled.length} cancelled since then`);
  if (ended > 0) counts.push(`${ended} without a line ${isDryRun ? 'would be ended' : 'ended'}`);
  counts.push(`${outcome.refused.length} refused`);
  if (outcome.unknown.length > 0) counts.push(`${outcome.unknown.length} unknown`);
  if (outcome.notTried > 0) counts.push(`${outcome.notTried} not tried`);
  terminal.out(counts.join(' · '));
  sayGone(outcome, options, terminal);
  if (outcome.stopped !== null) terminal.err(`xcron: stopped: ${outcome.stopped.message}`);
  if (isDryRun && unread !== null) terminal.err(`xcron: not compared with a node: ${unread.message}`);
  if (!isDryRun) {
    terminal.out('Importing the same lines again creates no second tasks (unless you give --repeat).');
  }
  // Existing tasks keep their own time zone.
  if (outcome.created > 0 && file.entries.some((entry) => entry.timezone === null)) {
    const isOfMachine = options.timezone === undefined && file.kind !== 'cronjob';
    const usual = isOfMachine ? 'the time zone of this machine' : 'as nearly all clusters have it';
    const whose = options.timezone === undefined ? `, ${usual}; use --timezone for another` : '';
    terminal.out(`${KINDS[file.kind].open} ${isDryRun ? 'were checked' : 'fire'} in ${timezone}${whose}.`);
    const systems = isOfMachine ? otherZoneOfSystem(timezone) : null;
    if (systems !== null) {
      terminal.err(
        `The variable TZ says ${timezone}, and /etc/localtime ${systems}: if ${file.kind === 'timer' ? 'systemd' : 'cron'} was not started with this TZ, repeat this with --timezone ${systems}`,
      );
    }
  }
}

/** A wider table has no next times. */
const TABLE_CHARS_MAX = 100;
const withoutNext = (row: readonly string[]): readonly string[] => row.toSpliced(2, 1);

/** With `--dry-run`: each line as it would be, beside what the node has now. */
function sayRead({ read = [], plan, gone, file }: Outcome, terminal: Terminal): void {
  const before = new Map(gone.flatMap(({ task, line }) => (line === null ? [] : [[line, task.job.schedule]])));
  const hasTasks = plan.found.size + gone.length > 0;
  const rows = read.slice(0, LINES_SAID_MAX).map(({ line, when, next }) => {
    const command = printable(shortened(line.job.command, COMMAND_CHARS_SHOWN));
    const task = plan.found.get(line);
    const now = task === undefined ? (before.get(line) ?? '-') : stateNow(line, task);
    return [String(line.line), when, next, command, ...(hasTasks ? [printable(now)] : [])];
  });
  const head = ['LINE', 'WHEN', 'NEXT', KINDS[file.kind].column, ...(hasTasks ? ['NOW'] : [])];
  const whole = table(head, rows);
  const isWide = whole.some((row) => row.length > TABLE_CHARS_MAX);
  const shown = isWide ? table(withoutNext(head), rows.map(withoutNext)) : whole;
  if (rows.length > 0) for (const row of shown) terminal.out(row);
  if (read.length > rows.length) terminal.out(`… and ${read.length - rows.length} more lines`);
}

function stateNow(line: ImportLine, task: MadeTask): string {
  if (!isLiving(task)) return task.state;
  return listed(changesOf(line, task).map(({ now }) => now)) || 'the same';
}

function sayGone({ gone, file: read }: Outcome, asked: Asked, terminal: Terminal): void {
  const { url, prune, file, set, dryRun } = asked;
  const ended = dryRun === true ? 'would be ended' : 'ended';
  for (const { task, line, isEnded, sharedWith } of gone.slice(0, LINES_SAID_MAX)) {
    const notes = [
      ...(line === null ? [] : [`line ${line.line} has it at ${line.job.schedule}`]),
      ...(task.url === url ? [] : [`it calls ${task.url}`]),
      ...(sharedWith === null ? [] : [`the ${KINDS[read.kind].one} "${sharedWith}" has it as well`]),
    ];
    const what = `${task.job.schedule} ${shortened(task.job.command, COMMAND_CHARS_SHOWN)}`;
    const said = `${isEnded && sharedWith === null ? ended : 'without a line'}: ${what}`;
    const words = printable(notes.length === 0 ? said : `${said} (${notes.join('; ')})`);
    if (isEnded) terminal.out(words);
    else terminal.err(words);
  }
  if (gone.length > LINES_SAID_MAX) terminal.err(`… and ${gone.length - LINES_SAID_MAX} more`);
  if (gone.every(({ isEnded }) => isEnded)) return;
  const named = file === '-' ? ` --set "${printable(set)}"` : '';
  const isEmpty = read.entries.length === 0 && read.refused.length === 0;
  const own = gone.filter(({ sharedWith }) => sharedWith === null).map(({ task }) => task.id);
  if (isEmpty && own.length === 0) return;
  // The tag would also end the tasks that another crontab has as well.
  const which = own.length === gone.length ? `--tag '${printable(tagOfSet(set))}'` : own.join(' ');
  const how = isEmpty
    ? `"xcron task cancel ${which}${inNamespace(asked)}" ends all that no other crontab has`
    : `--prune${named} ends them${prune === true ? ' when all lines are taken' : ''}`;
  terminal.err(`xcron: tasks of earlier imports that have no line any more go on running. ${how}`);
}

/** The line may be a changed one of a crontab that was imported under another name, or before crontabs had names. */
const alikeReasons = ({ plan, file }: Outcome): readonly LineReason[] =>
  [...plan.alike].map(([{ line }, task]) => {
    const [set] = setsOf(task);
    const whose = set === undefined ? '' : ` for the ${KINDS[file.kind].one} "${set}"`;
    const reason = `task ${task.id} runs this command at ${task.schedule}${whose}, and goes on. If this line takes its place: xcron task cancel ${task.id}`;
    return { line, reason };
  });

export function outcomeJson(
  outcome: Outcome,
  { dryRun, namespace, set }: Pick<Asked, 'dryRun' | 'namespace' | 'set'>,
): string {
  const { changed, cancelled, existing } = judgeFound(outcome.plan, { namespace });
  return JSON.stringify({
    dry_run: dryRun === true,
    namespace,
    set,
    timezone: outcome.timezone,
    created: outcome.created,
    paused: outcome.paused,
    existing: existing + outcome.existing,
    not_tried: outcome.notTried,
    changed,
    cancelled,
    without_line: outcome.gone.map(({ task, line, isEnded, sharedWith }) => ({
      ...{ id: task.id, ...task.job, url: task.url },
      ...{ line: line?.line ?? null, ended: isEnded && sharedWith === null },
    })),
    elsewhere: alikeReasons(outcome),
    refused: outcome.refused.map(({ line, reason }) => ({ line, reason })),
    unknown: outcome.unknown,
    other_times: outcome.differences,
    not_used: outcome.file.unused.map(({ line, name }) => ({ line, name })),
    ...(outcome.stopped === null ? {} : { stopped: outcome.stopped.message }),
  });
}
