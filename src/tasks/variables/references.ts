/**
 * The syntax of variables such as `${run.date-1d}`. The name follows a dot, because a shell would silently replace
 * `${run:date}` with nothing. Every pattern here reads a text in linear time.
 */

import type { VARIABLE_SCOPES } from '../fields/choices.ts';
import type { Callback } from '../task.ts';

/** The field `variables` of a definition, which omits `off`. */
export type VariableScope = Exclude<(typeof VARIABLE_SCOPES)[number], 'off'>;

/** The parts of a callback that can contain variables. */
export type CallbackTexts = Pick<Callback, 'url' | 'headers' | 'body'>;

/** The names whose values depend on the time zone. */
const LOCAL_NAMES = ['date', 'year', 'month', 'day', 'hour', 'minute'] as const;
export const VARIABLE_NAMES = [...LOCAL_NAMES, 'time', 'unix', 'unix_ms', 'id'] as const;
const OFFSET_UNITS = ['m', 'h', 'd', 'mo'] as const;

export interface Offset {
  readonly amount: number;
  readonly unit: (typeof OFFSET_UNITS)[number];
}

export interface Variable {
  readonly name: (typeof VARIABLE_NAMES)[number];
  readonly offset: Offset | null;
  /** The value is that of the schedule's time before the run's, as in `${run.previous.date}`. */
  readonly isPrevious: boolean;
}

/** A text that is meant as a variable. */
export interface Reference {
  readonly text: string;
  /** What follows `run`, such as `.date-1d`. */
  readonly expression: string;
  /** Null if the reference is invalid. */
  readonly variable: Variable | null;
}

/** URL libraries and forms percent-encode a reference. The second group is absent if the brace is never closed. */
const REFERENCE = /(?:\$|%24)(?:\{|%7b)run((?:[.:]|%3a)(?:(?!%7d)[\w.:+% -]){0,40})(\}|%7d)?/gi;
const BARE_NAME = new RegExp(String.raw`(?:\$|%24)(?:\{|%7[bB])(${VARIABLE_NAMES.join('|')})(?:[-+}]|%7[dD])`);
const EXPRESSION = /^(\.previous)?\.([a-z_]+)(?:([+-]\d{1,4})([a-z]+))?$/;
/** A whole JSON string that is no member name. */
const NUMBER_REFERENCE = /(?<!\\)"(\$\{run(?:\.previous)?\.unix(?:_ms)?(?:[+-]\w{1,6})?):number\}"(?!\s*:)/g;

function parseVariable(expression: string): Variable | null {
  const [, previous, nameText, amountText, unitText] = EXPRESSION.exec(expression.replace(/%2b/i, '+')) ?? [];
  const name = VARIABLE_NAMES.find((known) => known === nameText);
  const isPrevious = previous !== undefined;
  if (name === undefined || (isPrevious && name === 'id')) return null;
  if (amountText === undefined) return { name, offset: null, isPrevious };
  const unit = OFFSET_UNITS.find((known) => known === unitText);
  if (unit === undefined || name === 'id') return null;
  return { name, offset: { amount: Number(amountText), unit }, isPrevious };
}

function parseReference(text: string, expression: string, closingBrace: string | undefined): Reference {
  return { text, expression, variable: closingBrace === undefined ? null : parseVariable(expression) };
}

/** Whether the text has a reference, valid or not. */
export const hasReference = (text: string): boolean => text.search(REFERENCE) !== -1;

export function* findReferences(text: string): Generator<Reference & { readonly index: number }> {
  for (const { 0: whole, 1: expression = '', 2: closingBrace, index } of text.matchAll(REFERENCE))
    yield { ...parseReference(whole, expression, closingBrace), index };
}

/** Replaces each valid reference, and leaves all other text as it is. */
export function replaceVariables(text: string, evaluate: (variable: Variable) => string): string {
  return text.replace(REFERENCE, (whole: string, expression: string, closingBrace: string | undefined) => {
    const { variable } = parseReference(whole, expression, closingBrace);
    return variable === null ? whole : evaluate(variable);
  });
}

/** Turns the JSON string `"${run.unix:number}"` into `${run.unix}`, whose value is then a JSON number. */
export const unquoteNumbers = (body: string): string => body.replace(NUMBER_REFERENCE, '$1}');

/** Returns the parts of the callback that `scope` covers. */
export function listCoveredTexts({ url, headers, body }: CallbackTexts, scope: VariableScope): readonly string[] {
  return scope === 'url' ? [url] : [url, ...Object.values(headers), unquoteNumbers(body ?? '')];
}

export function* findCallbackReferences(callback: CallbackTexts, scope: VariableScope): Generator<Reference> {
  for (const text of listCoveredTexts(callback, scope)) yield* findReferences(text);
}

/** Returns the first name that is written without `run.`, as in `${date}`. */
export const findBareName = (text: string): string | undefined => BARE_NAME.exec(text)?.[1];

/** Returns the first reference to a local date or time of day. */
export const findLocalReference = (callback: CallbackTexts, scope: VariableScope): Reference | undefined =>
  findCallbackReferences(callback, scope).find(({ variable }) => LOCAL_NAMES.some((name) => name === variable?.name));

/** Returns the first reference to the previous time. */
export const findPreviousReference = (callback: CallbackTexts, scope: VariableScope): Reference | undefined =>
  findCallbackReferences(callback, scope).find(({ variable }) => variable?.isPrevious);

/** Returns the scheme and host of a URL, and the rest. Only the rest can have variables. */
export function splitAtPath(url: string): { readonly origin: string; readonly path: string } {
  const origin = /^[a-z]+:[/\\]*[^/\\?#]*/i.exec(url)?.[0] ?? '';
  return { origin, path: url.slice(origin.length) };
}
