import type { Command } from 'commander';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from './action.ts';
import type { ApiRequest } from './client/api-client.ts';
import { addTaskServerOptions, openClient, printFailure, type ServerOptions } from './client/server-options.ts';
import { getJsonField, getStringField, readPage } from './client/task-responses.ts';
import { printWriteEffects } from './client/write-effects.ts';
import { readTextFileWithLimit } from './read-text-file.ts';
import { escapeControlCharacters, formatTable } from './terminal.ts';

/** The maximum size of a calendar file that a node accepts. */
const FILE_BYTES_MAX = 1_024 * 1_024;

/** Adds `xcron calendar`, which manages the calendars of excluded days that tasks reference in `except`. */
export function addCalendarCommands(program: Command, run: ActionRunner): void {
  const calendar = program
    .command('calendar')
    .description('manage holiday calendars, which tasks reference in "except"');
  const addSubcommand = (name: string, description: string): Command =>
    addTaskServerOptions(calendar.command(name)).description(description).option('--json', "print the API's JSON");

  addSubcommand('set', 'create or replace a calendar; tasks that use it are rescheduled immediately')
    .argument('<NAME>', 'name of the calendar, such as de-holidays')
    .argument('<FILE>', 'an .ics file, or a list with one day or range per line; - for standard input')
    .action((name: string, file: string, options: CalendarOptions) =>
      run((context) => setCalendar(name, file, options, context)),
    );
  addSubcommand('list', 'list the calendars').action((options: CalendarOptions) =>
    run((context) => listCalendars(options, context)),
  );
  addSubcommand('show', 'print the days of a calendar, one range per line')
    .argument('<NAME>', 'name of the calendar')
    .action((name: string, options: CalendarOptions) =>
      run((context) => sendAndPrint({ method: 'GET', path: calendarPath(name) }, options, context, readDays)),
    );
  addSubcommand('remove', 'remove a calendar that no task references')
    .argument('<NAME>', 'name of the calendar')
    .action((name: string, options: CalendarOptions) =>
      run((context) =>
        sendAndPrint({ method: 'DELETE', path: calendarPath(name) }, options, context, () => [
          `removed ${escapeControlCharacters(name)}`,
        ]),
      ),
    );
}

interface CalendarOptions extends ServerOptions {
  readonly json?: true;
}

const calendarPath = (name: string): string => `/v1/calendars/${encodeURIComponent(name)}`;

function readDays(json: unknown): readonly string[] {
  const days = getJsonField(json, 'days');
  return Array.isArray(days) ? days.map((day) => escapeControlCharacters(String(day))) : [];
}

async function setCalendar(
  name: string,
  file: string,
  options: CalendarOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const read = await readTextFileWithLimit(file, FILE_BYTES_MAX);
  if (!read.ok) {
    context.terminal.err(`xcron: ${read.error}`);
    return EXIT_CODES.usage;
  }
  if (read.value.trim() === '') {
    context.terminal.err(`xcron: ${file === '-' ? 'standard input' : escapeControlCharacters(file)} is empty`);
    return EXIT_CODES.usage;
  }
  const headers = { 'content-type': 'text/plain; charset=utf-8' };
  const request = { method: 'PUT', path: calendarPath(name), body: read.value, headers } as const;
  return sendAndPrint(request, options, context, (json) => {
    const done = getJsonField(json, 'changed') === true ? 'has' : 'already had';
    const count = readDays(json).length;
    return [
      `${escapeControlCharacters(name)} ${done} ${count} ${count === 1 ? 'day or range' : 'days and ranges'}, the last on ${getStringField(json, 'last_day')}`,
    ];
  });
}

const listCalendars = (options: CalendarOptions, context: CommandContext): Promise<ExitCode> =>
  sendAndPrint({ method: 'GET', path: '/v1/calendars' }, options, context, (json) => {
    const rows = readPage(json).items.map((item) => [
      escapeControlCharacters(getStringField(item, 'name')),
      escapeControlCharacters(getStringField(item, 'namespace')) || '-',
      String(readDays(item).length),
      getStringField(item, 'last_day'),
    ]);
    return rows.length === 0
      ? ['there are no calendars']
      : formatTable(['NAME', 'NAMESPACE', 'DAYS', 'LAST DAY'], rows);
  });

async function sendAndPrint(
  request: ApiRequest,
  options: CalendarOptions,
  context: CommandContext,
  formatLines: (json: unknown) => readonly string[],
): Promise<ExitCode> {
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const response = await client.send(request);
  if (!response.ok) return printFailure(context.terminal, response);
  printWriteEffects(context.terminal, response.json, client.namespace);
  for (const line of options.json === true ? [response.text.trimEnd()] : formatLines(response.json))
    context.terminal.out(line);
  return EXIT_CODES.done;
}
