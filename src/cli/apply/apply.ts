import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { readTextFileWithLimit } from '../../server/config/read-text-file.ts';
import { toNamespacedKey } from '../../tasks/namespaced-key.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import {
  formatNamespaceFlag,
  openClient,
  printFailure,
  printSelectedNode,
  type ServerOptions,
} from '../client/server-options.ts';
import { printApplyErrors, printApplyOutcome } from './outcome.ts';
import { type FileSection, type LoadedTaskFiles, parseTaskFile, type TaskFileEntry } from './task-files.ts';
import { orderTasks } from './task-links.ts';
import { executeTaskPlan, type PlanOptions, planTasks } from './task-plan.ts';

interface ApplyOptions extends ServerOptions, PlanOptions {
  readonly set?: string;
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
  const { tasks, sections, namespace, sets, problems } = await readFiles(files, options);
  const client = openClient({ ...options, namespace }, context);
  if (client === null) return EXIT_CODES.usage;
  if (problems.length > 0) return printApplyErrors(problems, options, terminal);
  const outsider = tasks.find(
    (task) => client.namespace !== null && (task.namespace ?? client.namespace) !== client.namespace,
  );
  if (outsider !== undefined) {
    const problem = `${outsider.locate('/namespace')}: the task is in the namespace ${outsider.namespace}, but --namespace, XCRON_NAMESPACE or the file selects ${client.namespace}`;
    return printApplyErrors([problem], options, terminal);
  }
  const ordered = orderTasks(tasks, client.namespace);
  if (!ordered.ok) return printApplyErrors([ordered.error], options, terminal);
  if (options.prune === true && sets.size === 0) {
    terminal.err(
      'xcron: --prune cancels tasks that are no longer in their set, so it needs a set: pass --set NAME, or add "set" to the file',
    );
    return EXIT_CODES.usage;
  }
  printSelectedNode(terminal, client);

  if (sections.length > 0 || tasks.some((task) => task.namespace !== null)) {
    const { applyInstallation } = await import('./apply-installation.ts');
    return applyInstallation(client, { sections, tasks: ordered.value, sets }, options, terminal);
  }
  const plan = await planTasks(client, ordered.value, sets, options, terminal);
  if (!plan.ok) return printFailure(terminal, plan);
  if (plan.refusals.length > 0) return printApplyErrors(plan.refusals, options, terminal);
  const outcome = await executeTaskPlan(plan, options, terminal);
  if (!outcome.ok) return outcome.error;
  printApplyOutcome(outcome.value, options, terminal);
  return EXIT_CODES.done;
}

async function readFiles(files: readonly string[], { set, namespace = null }: ApplyOptions): Promise<LoadedTaskFiles> {
  const tasks = new Map<string, TaskFileEntry>();
  const sections: FileSection[] = [];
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
    if (read.value.tasks.length === 0 && read.value.sections.length === 0)
      problems.push(
        `${name}: the file contains no tasks. To cancel a whole set, use "xcron task cancel --tag set:NAME${formatNamespaceFlag({ namespace: fileNamespace })}"`,
      );
    if (read.value.set !== null) sets.add(read.value.set);
    sections.push(...read.value.sections);
    for (const task of read.value.tasks) {
      const id = toNamespacedKey(task.namespace ?? fileNamespace, task.key);
      const other = tasks.get(id);
      if (other !== undefined)
        problems.push(
          `${task.locate('/key')}: the key "${escapeControlCharacters(task.key)}" is also used at ${other.locate('/key')}`,
        );
      tasks.set(id, task);
    }
  }
  if (namespaces.size > 1) {
    const named = [...namespaces].map(([one, from]) => `${from}: ${one ?? 'none'}`);
    problems.push(`only one namespace can be applied at a time, and these differ: ${named.join(', ')}`);
  }
  const [only = null] = namespaces.keys();
  return { tasks: [...tasks.values()], sections, namespace: only, sets, problems };
}
