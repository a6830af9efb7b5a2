import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import {
  formatNamespaceFlag,
  openClient,
  printFailure,
  printSelectedNode,
  type ServerOptions,
} from '../client/server-options.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import { readTextFileWithLimit } from '../read-text-file.ts';
import { escapeControlCharacters } from '../terminal.ts';
import { diffTaskFields } from './diff.ts';
import { type AppliedChange, printApplyErrors, printApplyOutcome } from './outcome.ts';
import {
  detectRenamedTasks,
  fetchRemoteState,
  findOwningSet,
  findTasksInOtherNamespaces,
  sendTaskBatches,
  type TaskApplyResult,
} from './remote-state.ts';
import { parseTaskFile, type TaskFileEntry } from './task-files.ts';

export interface ApplyOptions extends ServerOptions {
  readonly set?: string;
  readonly dryRun?: true;
  readonly prune?: true;
  readonly keepForeign?: true;
  readonly json?: true;
}

/** Large enough for 100,000 tasks of about half a kilobyte each. */
const FILE_BYTES_MAX = 64 * 1_024 * 1_024;

/**
 * `xcron apply`: reconciles the tasks on the node with the files. All tasks are first sent as a dry run, so one invalid
 * task prevents all changes. Then only the tasks that differ are sent.
 */
export async function applyTaskFiles(
  files: readonly string[],
  options: ApplyOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context;
  const { dryRun: isDryRun = false, prune: isPruning = false, keepForeign: keepsForeign = false } = options;
  const { tasks, namespace, sets, problems } = await readFiles(files, options);
  const client = openClient({ ...options, namespace }, context);
  if (client === null) return EXIT_CODES.usage;
  if (problems.length > 0) return printApplyErrors(problems, options, terminal);
  if (isPruning && sets.size === 0) {
    terminal.err(
      'xcron: --prune cancels tasks that are no longer in their set, so it needs a set: pass --set NAME, or add "set" to the file',
    );
    return EXIT_CODES.usage;
  }
  printSelectedNode(terminal, client);

  const dryRunResult = await sendTaskBatches(client, tasks, { dryRun: true, terminal });
  if (!dryRunResult.ok) return printFailure(terminal, dryRunResult);
  if (dryRunResult.refusals.length > 0) return printApplyErrors(dryRunResult.refusals, options, terminal);
  const changed = dryRunResult.changes.filter(({ result }) => result === 'changed');
  // Ownership can only differ if the tags differ, because a task with another owner lacks the tag of this set.
  const toFetch = changed.filter((change) => isDryRun || change.changed.includes('tags'));
  const wanted = new Set(toFetch.map(({ task }) => task.key));
  const remote = await fetchRemoteState(client, new Set(tasks.map(({ key }) => key)), wanted, sets);
  if (!remote.ok) return printFailure(terminal, remote);
  const created = dryRunResult.changes.filter(({ result }) => result === 'created');
  const elsewhere = await findTasksInOtherNamespaces(client, created, sets);
  if (!elsewhere.ok) return printFailure(terminal, elsewhere);
  // Without --prune, a task that is missing from these files may still be defined in another file of the set.
  const renameCandidates = isPruning ? remote.unlisted : [];
  const renameResult = await detectRenamedTasks(client, created, renameCandidates, terminal);
  if (!renameResult.ok) return printFailure(terminal, renameResult);
  const { renamed } = renameResult;

  const renameTargets = new Set(renamed.map(({ to }) => to));
  const differing = dryRunResult.changes
    .filter((change) => change.result !== 'unchanged' && !renameTargets.has(change))
    .map((change): AppliedChange => {
      const present = remote.present.get(change.task.key);
      if (present === undefined) return change;
      const owner = findOwningSet(change.task, present, sets);
      if (keepsForeign && owner !== undefined) return { task: change.task, result: 'kept', changed: [], owner };
      return { ...change, owner, fields: isDryRun ? diffTaskFields(change.changed, present, change.task.json) : [] };
    });
  const changes = differing.filter(({ result }) => result !== 'kept');
  const unlistedTasks = remote.unlisted.filter((task) => !renamed.some(({ from }) => from === task));
  const toCancel = isPruning ? unlistedTasks : [];
  let written: readonly TaskApplyResult[] = [];
  if (!isDryRun) {
    for (const { from, to } of renamed) {
      const body = JSON.stringify({ key: to.task.key });
      const response = await client.send({ method: 'PATCH', path: buildTaskPath(from.id), body });
      if (!response.ok) return printFailure(terminal, response, `task ${escapeControlCharacters(from.key)}`);
    }
    const applyResult = await sendTaskBatches(
      client,
      changes.map(({ task }) => task),
      { dryRun: false, terminal },
    );
    if (!applyResult.ok) return printFailure(terminal, applyResult);
    written = applyResult.changes;
    // Another client may have changed the tasks on the node since the dry run.
    if (applyResult.refusals.length > 0) {
      const outcome = `${applyResult.changes.length} of ${changes.length} changes were made, and no task was cancelled; run it again`;
      return printApplyErrors(applyResult.refusals, options, terminal, outcome);
    }
    for (const { id } of toCancel) {
      const response = await client.send({ method: 'DELETE', path: buildTaskPath(id) });
      if (!response.ok) return printFailure(terminal, response, `task ${escapeControlCharacters(id)}`);
    }
  }
  const withNewKey = renamed.map(({ from, to }) => ({ ...to, result: 'changed', changed: [`key (was ${from.key})`] }));
  const outcome = {
    server: client.server,
    namespace: client.namespace,
    isDryRun,
    changes: [...withNewKey, ...differing],
    unchanged: tasks.length - renamed.length - differing.length,
    over: dryRunResult.changes.flatMap(({ task, isPurged }) => (isPurged === true ? [task] : [])),
    cancelled: toCancel,
    unlisted: isPruning ? [] : unlistedTasks,
    elsewhere: elsewhere.tasks,
    warnings: dryRunResult.changes.flatMap(({ task: { key }, warnings = [] }) =>
      warnings.map((message) => ({ key, message })),
    ),
    droppedRuns: written.flatMap(({ droppedRuns }) => droppedRuns ?? []),
  };
  printApplyOutcome(outcome, options, terminal);
  return EXIT_CODES.done;
}

interface LoadedTaskFiles {
  readonly tasks: readonly TaskFileEntry[];
  readonly namespace: string | null;
  readonly sets: ReadonlySet<string>;
  readonly problems: readonly string[];
}

async function readFiles(files: readonly string[], { set, namespace = null }: ApplyOptions): Promise<LoadedTaskFiles> {
  const tasks = new Map<string, TaskFileEntry>();
  const sets = new Set<string>();
  const problems: string[] = [];
  const namespaces = new Map<string | null, string>(namespace === null ? [] : [[namespace, '--namespace']]);
  for (const file of files) {
    const text = await readTextFileWithLimit(file, FILE_BYTES_MAX);
    if (!text.ok) {
      problems.push(text.error);
      continue;
    }
    const read = parseTaskFile(file, text.value, set ?? null);
    if (!read.ok) {
      problems.push(...read.error);
      continue;
    }
    const fileNamespace = read.value.namespace ?? namespace;
    const name = file === '-' ? 'standard input' : escapeControlCharacters(file);
    if (!namespaces.has(fileNamespace)) namespaces.set(fileNamespace, name);
    // An empty file usually means that the program that generates it failed. With --prune, it would cancel every task
    // of the set.
    if (read.value.tasks.length === 0)
      problems.push(
        `${name}: the file contains no tasks. To cancel a whole set, use "xcron task cancel --tag set:NAME${formatNamespaceFlag({ namespace: fileNamespace })}"`,
      );
    if (read.value.set !== null) sets.add(read.value.set);
    for (const task of read.value.tasks) {
      const other = tasks.get(task.key);
      if (other !== undefined)
        problems.push(
          `${task.locate('/key')}: the key "${escapeControlCharacters(task.key)}" is also used at ${other.locate('/key')}`,
        );
      tasks.set(task.key, task);
    }
  }
  if (namespaces.size > 1) {
    const named = [...namespaces].map(([one, from]) => `${from}: ${one ?? 'none'}`);
    problems.push(`only one namespace can be applied at a time, and these differ: ${named.join(', ')}`);
  }
  const [only = null] = namespaces.keys();
  return { tasks: [...tasks.values()], namespace: only, sets, problems };
}
