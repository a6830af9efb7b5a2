import { ok } from '../../../lib/base/result.ts';
import { CALENDAR_ENTRIES_MAX, type CalendarResult, refuseCalendar, refuseTooManyEntries } from './calendar-error.ts';

/** Splits an iCalendar file into events and their properties (RFC 5545 §3.1). */

/** Maximum length of a property line. Only lists of individual dates come close to it. */
const PROPERTY_CHARS_MAX = 16_384;

/** An unfolded content line. */
export interface Property {
  readonly line: number;
  text: string;
}

export interface EventComponent {
  /** The line of `BEGIN:VEVENT`. */
  readonly line: number;
  readonly properties: Map<string, Property[]>;
}

function unfoldLines(text: string): readonly Property[] {
  const lines: Property[] = [];
  for (const [index, row] of text.split('\n').entries()) {
    const last = lines.at(-1);
    if (last !== undefined && /^[ \t]/.test(row)) last.text += row.slice(1);
    else if (row !== '') lines.push({ line: index + 1, text: row });
  }
  return lines;
}

/**
 * Splits the text into events. A line that is not a property continues the previous line, because some generators omit
 * the leading space of a folded line.
 */
export function splitEvents(text: string): CalendarResult<readonly EventComponent[]> {
  const events: EventComponent[] = [];
  const open: { readonly name: string; readonly line: number }[] = [];
  let last: Property = { line: 0, text: '' };
  for (const property of unfoldLines(text)) {
    const { line, text: row } = property;
    const name = /^[a-z][\w-]*(?=[;:])/i.exec(row)?.[0].toUpperCase();
    const component = /^(?:BEGIN|END):([\w-]+)\s*$/i.exec(row)?.[1]?.toUpperCase();
    const inside = open.at(-1);
    if (name === undefined) last.text += row;
    else if (component === undefined) {
      last = property;
      if (inside?.name === 'VEVENT') events.at(-1)?.properties.getOrInsert(name, []).push(last);
    } else {
      const isBegin = name === 'BEGIN';
      const isBroken = isBegin ? component === 'VEVENT' && inside?.name === 'VEVENT' : component !== inside?.name;
      if (isBroken) return refuseCalendar(describeUnclosedComponent(inside, `line ${line}`));
      if (isBegin) open.push({ name: component, line });
      else open.pop();
      if (isBegin && component === 'VEVENT') events.push({ line, properties: new Map() });
      if (events.length > CALENDAR_ENTRIES_MAX) return refuseTooManyEntries('events');
    }
  }
  return open.length === 0 ? ok(events) : refuseCalendar(describeUnclosedComponent(open.at(-1), 'the end of the file'));
}

const describeUnclosedComponent = (
  open: { readonly name: string; readonly line: number } | undefined,
  location: string,
): string =>
  open === undefined
    ? `the END in ${location} has no matching BEGIN: download or save the file again`
    : `the file is truncated: ${open.name} in line ${open.line} is still open at ${location}, so download or save it again`;

/** Returns the text after the parameters, which may contain quoted colons. */
const rawValue = ({ text }: Property): string =>
  /^[^":]*(?:"[^"]*"[^":]*)*:(.*)$/s.exec(text.slice(0, PROPERTY_CHARS_MAX))?.[1]?.trim() ?? '';

/** Returns a date, rule or keyword in upper case. A value that is too long is returned as `…`, which is invalid. */
export const propertyValue = (property: Property): string =>
  property.text.length > PROPERTY_CHARS_MAX ? '…' : rawValue(property).toUpperCase();

/** Returns the properties of this name that have a value. Some generators write empty ones, such as `RRULE:`. */
export const findProperties = ({ properties }: EventComponent, name: string): readonly Property[] =>
  properties.get(name)?.filter((property) => rawValue(property) !== '' || !property.text.includes(':')) ?? [];

/** Returns the unescaped values of a text property. */
export const findTexts = (event: EventComponent, name: string): readonly string[] =>
  findProperties(event, name).map((property) =>
    rawValue(property).replace(/\\(.)/g, (_, escaped: string) => (/n/i.test(escaped) ? '\n' : escaped)),
  );
