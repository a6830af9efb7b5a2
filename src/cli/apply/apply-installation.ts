import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { EXIT_CODES, type ExitCode } from '../action.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { ReceivedFrom } from '../client/received.ts';
import { printFailure } from '../client/server-options.ts';
import { printDroppedRuns } from '../client/write-effects.ts';
import type { Terminal } from '../terminal.ts';
import { type ApplyOutcome, printApplyErrors, printApplyOutcome, toOutcomeJson } from './outcome.ts';
import { planSettings, type SettingChange } from './settings-plan.ts';
import type { LoadedTaskFiles } from './task-files.ts';
import { executeTaskPlan, type PlanOptions, planTasks, type TaskPlan } from './task-plan.ts';

/**
 * Applies files that have settings or several namespaces. Everything is validated before the first write, and the
 * settings are written before the tasks that depend on them.
 */
export async function applyInstallation(
  root: ApiClient,
  { sections, tasks, sets }: Pick<LoadedTaskFiles, 'sections' | 'tasks' | 'sets'>,
  options: PlanOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const settings = await planSettings(root, sections);
  if (!settings.ok) return printFailure(terminal, settings);
  if (settings.problems.length > 0) return printApplyErrors(settings.problems, options, terminal);
  const plans: TaskPlan[] = [];
  for (const [namespace, own] of Map.groupBy(tasks, (task) => task.namespace ?? root.namespace)) {
    const calendars = settings.assume.calendars.filter((one) => (one.namespace ?? namespace) === namespace);
    const assume = { ...settings.assume, calendars };
    const assumed = { ...options, assume, raisedQuota: settings.raisedQuotas.get(namespace ?? '') };
    const plan = await planTasks(root.withNamespace(namespace), own, sets, assumed, terminal);
    if (!plan.ok) return printFailure(terminal, plan);
    plans.push(plan);
  }
  const refusals = plans.flatMap((plan) => plan.refusals);
  if (refusals.length > 0) return printApplyErrors(refusals, options, terminal);

  const changes = settings.changes.filter(({ result }) => result !== 'unchanged');
  const pending = options.dryRun === true ? [] : changes;
  for (const { title, warnings, result } of settings.changes)
    if (options.dryRun === true || result === 'unchanged') printWarnings(terminal, title, warnings);
  const first = pending.filter((one) => !one.followsTasks);
  const last = pending.filter((one) => one.followsTasks);
  const stop = (code: ExitCode): ExitCode => {
    terminal.err('xcron: the files may be partly applied: correct the error and apply them again');
    return code;
  };
  const firstFailure = await writeSettings(root, first, terminal);
  if (firstFailure !== null) return stop(firstFailure);
  const outcomes: ApplyOutcome[] = [];
  for (const plan of plans) {
    const outcome = await executeTaskPlan(plan, options, terminal);
    if (!outcome.ok) return stop(outcome.error);
    // The files define these tasks too, so they are not leftovers of a move between namespaces.
    const elsewhere = outcome.value.elsewhere.filter(
      ({ namespace, key }) =>
        !plans.some((other) => (other.client.namespace ?? '') === namespace && other.keys.has(key)),
    );
    outcomes.push({ ...outcome.value, elsewhere });
  }
  const lastFailure = await writeSettings(root, last, terminal);
  if (lastFailure !== null) return stop(lastFailure);
  printOutcomes(changes, settings.changes.length - changes.length, outcomes, options, terminal);
  return EXIT_CODES.done;
}

async function writeSettings(
  root: ApiClient,
  changes: readonly SettingChange[],
  terminal: Terminal,
): Promise<ExitCode | null> {
  for (const { namespace, request, title } of changes) {
    const response = await root.withNamespace(namespace).send(request);
    if (!response.ok) return printFailure(terminal, response, title);
    // Only the response for a calendar has these fields.
    const { warnings, dropped_runs }: ReceivedFrom<'setCalendar'> = response.json;
    printWarnings(terminal, title, warnings);
    printDroppedRuns(terminal, dropped_runs, namespace);
  }
  return null;
}

/** Omits the line number, which refers to the request body and not to the file. */
function printWarnings(terminal: Terminal, title: string, warnings: readonly string[] = []): void {
  for (const warning of warnings)
    terminal.err(`xcron: warning: ${title}: ${escapeControlCharacters(warning.replace(' in line 1', ''))}`);
}

function printOutcomes(
  changes: readonly SettingChange[],
  unchanged: number,
  outcomes: readonly ApplyOutcome[],
  options: PlanOptions,
  terminal: Terminal,
): void {
  const isDryRun = options.dryRun === true;
  if (options.json === true) {
    const settings = changes.map(({ section, title, result, fields, movedRuns }) => ({
      ...{ section, name: title, result, fields },
      moved_runs: movedRuns,
    }));
    const namespaces = outcomes.map(toOutcomeJson);
    terminal.out(JSON.stringify({ dry_run: isDryRun, settings, unchanged_settings: unchanged, namespaces }));
    return;
  }
  for (const { title, result, fields, movedRuns } of changes) {
    terminal.out(`${result.padEnd(9)}  ${title}`);
    const details = [
      ...fields.map(({ field, before, after }) => `${field}  ${before} → ${after}`),
      ...formatMoves(movedRuns),
    ];
    for (const line of isDryRun ? details : []) terminal.out(`${' '.repeat(13)}${escapeControlCharacters(line)}`);
  }
  const created = changes.filter(({ result }) => result === 'created').length;
  terminal.out(
    `settings: ${created} created · ${changes.length - created} changed · ${unchanged} unchanged${isDryRun ? ' (dry run: nothing was changed)' : ''}`,
  );
  for (const outcome of outcomes) {
    terminal.out(`\n${outcome.namespace === null ? 'tasks without a namespace' : `namespace ${outcome.namespace}`}:`);
    printApplyOutcome(outcome, options, terminal);
  }
}

function formatMoves({ items = [], count = 0, incomplete }: SettingChange['movedRuns'] = {}): readonly string[] {
  const lines = items.map(({ task = {}, from, to }) => {
    const name = [task.namespace, task.key || task.id].filter(Boolean).join('/');
    return `run of ${name}  ${from ?? 'no run'} → ${to ?? 'no run'}`;
  });
  const unlisted = count - lines.length;
  return [
    ...lines,
    ...(unlisted > 0 ? [`… and ${unlisted} more runs`] : []),
    ...(incomplete ? ['not all tasks of the calendar were checked'] : []),
  ];
}
