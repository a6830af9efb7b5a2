import { toQueryString } from '../../lib/text/query-string.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type OutputOptions, openClient, printFailure, printJson, printUsageError } from '../client/server-options.ts';
import { formatCells, printLines } from '../client/show-response.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import { printWriteEffects } from '../client/write-effects.ts';
import { readFieldOptions } from './field-options.ts';
import type { TaskFieldOptions } from './task-request.ts';

interface PreviewOptions extends OutputOptions, Pick<TaskFieldOptions, 'timezone' | 'dst'> {
  readonly count?: number;
  readonly from?: string;
}

/** Matches a task reference. Unix timestamps have at most 13 digits, and task ids have more. */
const TASK_REFERENCE = /^(key:.*|\d{14,})$/s;

export async function previewSchedule(
  line: string,
  options: PreviewOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context;
  const { timezone, dst, from, count } = options;
  const extraParams = { from, dst, ...Object.fromEntries(readFieldOptions(options)) };
  const isTask = TASK_REFERENCE.test(line);
  if (isTask && Object.values({ timezone, ...extraParams }).some((value) => value !== undefined))
    return printUsageError(terminal, 'a task has its own schedule: of these options, only --count applies to it');
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const path = isTask
    ? `${buildTaskPath(line)}/preview${toQueryString({ count })}`
    : `/v1/schedule/preview${toQueryString({ format: line, timezone, count, ...extraParams })}`;
  const response = await client.send({ route: isTask ? 'previewTask' : 'previewSchedule', method: 'GET', path });
  if (!response.ok) return printFailure(terminal, response);
  if (options.json === true) return printJson(terminal, response);
  const { text, note, next = [] } = response.json;
  if (text) printLines(terminal, [text]);
  if (note) terminal.err(escapeControlCharacters(note));
  printWriteEffects(terminal, response.json, null);
  const rows = next.map((fire) => [fire.at, fire.local, fire.note]);
  if (rows.length === 0) terminal.err('the schedule has no upcoming time');
  else printLines(terminal, formatCells(['AT', 'LOCAL', ''], rows, terminal.width));
  return EXIT_CODES.done;
}
