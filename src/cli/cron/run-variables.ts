import type { ReceivedRun } from '../../client/worker/worker-types.ts';
import { gapDelayMs } from '../../schedule/occurrences.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { findZone, UTC_ZONE } from '../../schedule/zones/time-zone.ts';
import { COMMAND_VARIABLES, findCommandVariables } from '../../tasks/variables/command-variables.ts';
import { evaluateVariable } from '../../tasks/variables/values.ts';
import type { CrontabEntry } from './crontab.ts';

/** The values are formatted from the run's nominal time and the local file, so no text from a node reaches a command. */
export function addRunVariables<T extends CrontabEntry>(line: T, run: ReceivedRun, defaultZone: string): T {
  const timezone = line.timezone ?? defaultZone;
  const nominalMs = run.nominalAt.getTime();
  const parsed = parseSchedule(line.schedule ?? '', { timezone, dst: 'once', nowMs: nominalMs - 1, seed: run.taskId });
  const zone = findZone(timezone) ?? UTC_ZONE;
  const facts = { id: run.id, nominalMs, zone, gapDelayMs: parsed.ok ? gapDelayMs(parsed.value, nominalMs) : 0 };
  const variables = { ...line.variables };
  for (const [variable, name] of Object.entries(COMMAND_VARIABLES))
    variables[variable] = evaluateVariable({ name, offset: null, isPrevious: false }, facts);
  return { ...line, variables };
}

/** Returns the references, such as `${run.date}`, that tell a node on which values a line depends. */
export function listRunReferences({ command, input }: CrontabEntry): readonly string[] {
  const used = findCommandVariables(command, input);
  return Object.entries(COMMAND_VARIABLES)
    .filter(([variable]) => used.some((one) => variable.startsWith(one)))
    .map(([, name]) => `\${run.${name}}`);
}

/** Returns why a variable of the line would be empty, or null. The bare prefix, as in `grep XCRON_RUN_`, means all. */
export function checkRunVariables({ command, input, schedule }: CrontabEntry): string | null {
  const used = findCommandVariables(command, input);
  if (schedule === null && used.length > 0) return `@reboot has no run, so it cannot use ${used[0]}`;
  const unknown = used.find((one) => one !== 'XCRON_RUN_' && !(one in COMMAND_VARIABLES));
  const known = Object.keys(COMMAND_VARIABLES).join(', ');
  return unknown === undefined ? null : `${unknown} is never set: the names are ${known}`;
}
