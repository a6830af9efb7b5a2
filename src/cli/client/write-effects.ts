import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import type { Terminal } from '../terminal.ts';
import { formatTaskReference, getArrayField, getJsonField, getStringField } from './task-responses.ts';

/** Prints the side effects that the response to a write reports: warnings and dropped runs. */

export const readWarnings = (json: unknown): readonly string[] => getArrayField(json, 'warnings').map(String);

export function printWriteEffects(terminal: Terminal, json: unknown, namespace: string | null): void {
  for (const warning of readWarnings(json)) terminal.err(`xcron: warning: ${escapeControlCharacters(warning)}`);
  printDroppedRuns(terminal, getJsonField(json, 'dropped_runs'), namespace);
}

export function printDroppedRuns(terminal: Terminal, dropped: unknown, namespace: string | null): void {
  const items = getArrayField(dropped, 'items');
  for (const item of items) {
    const nominalAt = getStringField(item, 'nominal_at');
    const dueAt = getStringField(item, 'scheduled_at');
    const times = escapeControlCharacters(nominalAt === dueAt ? nominalAt : `${nominalAt} (due at ${dueAt})`);
    const task = formatTaskReference(getJsonField(item, 'task'), namespace);
    terminal.err(`xcron: the change dropped the run of ${task} for ${times}`);
  }
  const more = Number(getStringField(dropped, 'count')) - items.length;
  if (more > 0) terminal.err(`xcron: the change dropped ${more} more ${more === 1 ? 'run' : 'runs'}`);
  if (getJsonField(dropped, 'incomplete') === true)
    terminal.err('xcron: not all tasks were checked for dropped runs: see "xcron task missed"');
}
