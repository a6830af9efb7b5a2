import { hash, randomUUID } from 'node:crypto';
import { hostname, userInfo } from 'node:os';
import { resolve } from 'node:path';
import { TAG_CHARS_MAX } from '../../http/limits.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { openClient, printSelectedNode, printUsageError, type ServerOptions } from '../client/server-options.ts';
import { formatSetTag } from '../client/sets.ts';
import { readTextFileWithLimit } from '../read-text-file.ts';
import { escapeControlCharacters, formatNameList, truncateText } from '../terminal.ts';
import type { ImportEntry, ImportFile, RejectedEntry } from './import-entry.ts';
import { parseImportFile } from './import-file.ts';
import { formatImportOutcomeJson, printImportOutcome } from './import-outcome.ts';
import { type ImportPlan, planImport, toRemovedTasks } from './import-plan.ts';
import { buildImportLines, type ImportLine, type ImportTaskSettings } from './import-requests.ts';
import { findScheduleDifferences } from './schedule-differences.ts';
import { getSystemTimeZone } from './system-time-zone.ts';
import { addTasksToSet, createImportedTasks, pruneRemovedTasks } from './write-tasks.ts';

export interface ImportOptions extends ServerOptions, Omit<ImportTaskSettings, 'set' | 'url'> {
  readonly url?: string;
  readonly set?: string;
  readonly users?: boolean;
  readonly prune?: true;
  readonly dryRun?: true;
  readonly repeat?: true;
  readonly json?: true;
}

/** Far larger than an import of 100,000 lines needs. */
const FILE_BYTES_MAX = 64 * 1_024 * 1_024;

export async function importTasks(file: string, options: ImportOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const { url, prune: isPruning = false } = options;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  // A user may pipe in the crontabs of several accounts. Under the same default set name, each import would cancel the
  // tasks of the others.
  if (isPruning && options.set === undefined && file === '-')
    return printUsageError(
      terminal,
      `--prune needs a set name to identify this crontab: add --set "${escapeControlCharacters(defaultSetName(file))}"`,
    );
  if (isPruning) printSelectedNode(terminal, client);
  const text = await readTextFileWithLimit(file, FILE_BYTES_MAX);
  if (!text.ok) return printUsageError(terminal, text.error);
  const source = file === '-' ? 'standard input' : escapeControlCharacters(file);
  const parsed = parseImportFile(text.value, { path: file === '-' ? '' : resolve(file), users: options.users });
  if (!parsed.ok) return printUsageError(terminal, `${source}: ${parsed.error}`);
  const { kind, entries } = parsed.value;
  if (url === undefined) return printUsageError(terminal, formatMissingUrlError(entries));
  const set = options.set ?? defaultSetName(file, kind);
  // Cron and systemd use the time zone of their machine. A Kubernetes cluster has its own, which is almost always UTC.
  const timezone = options.timezone ?? (kind === 'cronjob' ? 'UTC' : getSystemTimeZone());
  const isRepeat = options.repeat === true;
  const lines = buildImportLines(parsed.value, { ...options, url, timezone, set }, isRepeat ? randomUUID() : '');

  const planResult = isRepeat ? planWithoutExistingTasks(lines) : await planImport(client, lines, { url, set });
  const plan = planResult.ok ? planResult : planWithoutExistingTasks(lines);
  const lookupFailure = planResult.ok ? null : planResult;
  const result =
    options.dryRun === true
      ? (await import('./dry-run.ts')).dryRunImport(lines, plan)
      : lookupFailure === null
        ? await createImportedTasks(client, plan.missing, terminal)
        : { ...NOTHING_CREATED, notAttempted: lines.length, stopped: lookupFailure };
  const refused = [...parsed.value.refused, ...result.refused].sort((one, other) => one.line - other.line);
  const isComplete = result.stopped === null && result.unknown.length === 0 && lines.length > 0;
  // The task of a rejected line is not pruned, and keeps running unchanged.
  const sourceLines = text.value.split(/\r\n?|\n/);
  const commands = new Map(lines.map(({ line, job }) => [line, job.command]));
  const rejectedTexts = refused.flatMap(({ line, command = commands.get(line) ?? '' }: RejectedEntry) => [
    (sourceLines[line - 1] ?? '').replaceAll('\\%', '%'),
    command,
  ]);
  const removedTasks = toRemovedTasks(
    plan,
    set,
    (command) => isPruning && isComplete && !rejectedTexts.some((line) => line.includes(command)),
  );
  const shouldWrite = options.dryRun !== true && result.stopped === null;
  if (shouldWrite) await addTasksToSet(client, plan.found, set);
  const { gone, stopped } = shouldWrite
    ? await pruneRemovedTasks(client, removedTasks, set)
    : { gone: removedTasks, stopped: result.stopped };

  const rejectedLines = new Set(refused.map(({ line }) => line));
  const created = plan.missing.filter(({ line }) => !rejectedLines.has(line));
  const differences = stopped === null ? findScheduleDifferences(created, parsed.value.system) : [];
  const outcome = {
    ...result,
    stopped,
    refused,
    removedTasks: gone,
    plan,
    differences,
    file: parsed.value,
    timezone,
    lookupFailure,
  };
  if (options.json === true)
    terminal.out(formatImportOutcomeJson(outcome, { ...options, set, namespace: client.namespace }));
  else printImportOutcome(outcome, { ...options, url, file, set, namespace: client.namespace }, terminal);
  if (stopped !== null) return stopped.exit;
  if (text.value.trim() === '') {
    // Empty input usually means that the command before the pipe failed.
    terminal.err(`xcron: ${source} is empty`);
    return EXIT_CODES.refused;
  }
  if (result.unknown.length > 0) return EXIT_CODES.unknown;
  return refused.length > 0 ? EXIT_CODES.refused : EXIT_CODES.done;
}

const JOB_SHOWN_CHARS_MAX = 60;

/** Formats the error for a missing `--url`, naming the commands, images or units whose work the URL must do. */
function formatMissingUrlError(entries: readonly ImportEntry[]): string {
  const jobs = new Set(entries.map(({ body, job }) => String(body.image ?? body.unit ?? job.command)));
  const jobList = formatNameList(
    [...jobs].map((jobName) => escapeControlCharacters(truncateText(jobName, JOB_SHOWN_CHARS_MAX))),
  );
  return `--url is missing: xcron calls a URL, and the target at that URL does the work${jobList === '' ? '' : ` of ${jobList}`}`;
}

const NOTHING_CREATED = { created: 0, paused: 0, existing: 0, refused: [], unknown: [] };

const planWithoutExistingTasks = (missing: readonly ImportLine[]): ImportPlan => ({
  ...{ ok: true, missing, removed: [] },
  ...{ found: new Map(), similar: new Map() },
});

const SET_CHARS_MAX = TAG_CHARS_MAX - formatSetTag('').length;
const HASH_CHARS = 8;

/**
 * Returns the default set name. Each crontab is its own set: one per user for standard input, and one per file and
 * machine otherwise.
 */
function defaultSetName(file: string, kind: ImportFile['kind'] = 'crontab'): string {
  const piped = `${kind === 'crontab' ? '' : `${kind}s of `}${userInfo().username}@${hostname()}`;
  const source = file === '-' ? piped : `${hostname()}:${resolve(file)}`;
  if (source.length <= SET_CHARS_MAX) return source;
  const end = source.slice(HASH_CHARS + 1 - SET_CHARS_MAX).toWellFormed();
  return `${hash('sha256', source, 'hex').slice(0, HASH_CHARS)}…${end}`;
}
