import type { DaySpan } from '../../types.ts';
import type { DateOrder } from './written-dates.ts';

/** The texts that describe an event. */
export interface EventTexts {
  readonly name: string;
  readonly description: string;
  readonly categories: readonly string[];
}

/** The file's own statement that an event is not a day off. */
export type Marker = { readonly kind: 'workday' } | { readonly kind: 'omitted'; readonly reason: string };

/** An event or a line of an uploaded calendar, before filters are applied. */
export interface CalendarEntry extends EventTexts {
  readonly marker: Marker | null;
  readonly days: readonly DaySpan[];
  /** Why the event cannot be read. The upload is rejected unless the event is omitted. */
  readonly problem?: string;
  /** Why the line could mean other days. The upload is rejected unless the line is omitted, or its days are dropped. */
  readonly ambiguity?: string | undefined;
}

export interface ParsedEntries {
  readonly entries: readonly CalendarEntry[];
  /** Null unless the file's dates decided the order of day and month. */
  readonly order: DateOrder | null;
}

/** Normalizes text for comparison: case, full-width forms, apostrophes and whitespace. */
export const normalizeLabel = (text: string): string =>
  text.normalize('NFKC').toLowerCase().replace(/[‘’]/g, "'").replace(/\s+/g, ' ').trim();
