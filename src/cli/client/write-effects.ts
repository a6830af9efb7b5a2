import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import type { Terminal } from '../terminal.ts';
import { formatTaskReference, type ReceivedTask } from './task-responses.ts';

/** Prints the side effects that the response to a write reports: warnings and dropped runs. */

type WriteEffects = Pick<ReceivedTask, 'warnings' | 'dropped_runs'>;

export function printWriteEffects(terminal: Terminal, effects: WriteEffects, namespace: string | null): void {
  for (const warning of effects.warnings ?? []) terminal.err(`xcron: warning: ${escapeControlCharacters(warning)}`);
  printDroppedRuns(terminal, effects.dropped_runs, namespace);
}

export function printDroppedRuns(
  terminal: Terminal,
  dropped: WriteEffects['dropped_runs'],
  namespace: string | null,
  isDryRun = false,
): void {
  const prefix = `xcron: the change ${isDryRun ? 'would drop' : 'dropped'}`;
  const { items = [], count = 0, incomplete } = dropped ?? {};
  for (const { task, nominal_at: nominalAt = '', scheduled_at: dueAt = '' } of items) {
    const times = escapeControlCharacters(nominalAt === dueAt ? nominalAt : `${nominalAt} (due at ${dueAt})`);
    terminal.err(`${prefix} the run of ${formatTaskReference(task, namespace)} for ${times}`);
  }
  const more = count - items.length;
  if (more > 0) terminal.err(`${prefix} ${more} more ${more === 1 ? 'run' : 'runs'}`);
  if (incomplete) terminal.err('xcron: not all tasks were checked for dropped runs: see "xcron task missed"');
}
