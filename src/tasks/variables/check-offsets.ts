/** Finds offsets that are valid, but give a wrong date without any error. */

import {
  type CallbackTexts,
  findReferences,
  listCoveredTexts,
  type Variable,
  type VariableScope,
} from './references.ts';

interface DatePart extends Variable {
  readonly text: string;
}

const DATE_PART_NAMES: readonly Variable['name'][] = ['year', 'month', 'day'];
/** One of these with the same offset shows that `m` is meant as minutes. */
const FINER_NAMES: readonly Variable['name'][] = ['date', 'day', 'hour', 'minute'];
const DATE_SEPARATOR = /^(?:[-/._]|%2f)?$/i;
const LIKELY_MONTHS_MAX = 24;

/** Returns why the callback's offsets are refused, or null. The text follows the name of the field. */
export function checkOffsets(callback: CallbackTexts, scope: VariableScope): string | null {
  const dates = listCoveredTexts(callback, scope).flatMap(groupByDate);
  const all = dates.flat();
  const hasFinerPart = (part: DatePart): boolean =>
    all.some((other) => FINER_NAMES.includes(other.name) && hasSameOffset(part, other));
  const mistaken = all.find((part) => mayMeanMonths(part) && !hasFinerPart(part));
  if (mistaken !== undefined) return `has ${mistaken.text}, in which m means minutes: write mo for months`;
  for (const [first, ...others] of dates) {
    const other = first && others.find((part) => !hasSameOffset(first, part));
    if (first && other) return `has ${first.text} and ${other.text} in one date: give all its parts the same offset`;
  }
  return null;
}

const mayMeanMonths = ({ name, offset }: Variable): boolean =>
  (name === 'year' || name === 'month') && offset?.unit === 'm' && Math.abs(offset.amount) <= LIKELY_MONTHS_MAX;

const hasSameOffset = (one: Variable, other: Variable): boolean =>
  one.isPrevious === other.isPrevious &&
  one.offset?.amount === other.offset?.amount &&
  one.offset?.unit === other.offset?.unit;

/** Groups the neighbouring parts of each date. A name that occurs again starts a new date. Other variables stand alone. */
function groupByDate(text: string): readonly (readonly DatePart[])[] {
  const dates: DatePart[][] = [];
  let previousEnd = 0;
  for (const { text: reference, variable, index } of findReferences(text)) {
    if (variable === null) continue;
    const date = dates.at(-1);
    const continuesDate =
      DATE_PART_NAMES.includes(variable.name) &&
      date?.every(({ name }) => DATE_PART_NAMES.includes(name) && name !== variable.name) === true &&
      DATE_SEPARATOR.test(text.slice(previousEnd, index));
    const part = { ...variable, text: reference };
    if (continuesDate) date.push(part);
    else dates.push([part]);
    previousEnd = index + reference.length;
  }
  return dates;
}
