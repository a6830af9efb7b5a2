import { type CallbackTexts, replaceVariables, unquoteNumbers, type VariableScope } from './references.ts';
import { evaluateVariable, type RunFacts } from './values.ts';

export const expandText = (text: string, facts: RunFacts): string =>
  replaceVariables(text, (variable) => evaluateVariable(variable, facts));

/** Returns the callback with the values of one run. */
export function expandCallback<T extends CallbackTexts>(callback: T, scope: VariableScope, facts: RunFacts): T {
  const url = expandText(callback.url, facts);
  if (scope === 'url') return { ...callback, url };
  const headers = Object.entries(callback.headers).map(([name, value]) => [name, expandText(value, facts)]);
  const body = callback.body === null ? null : expandText(unquoteNumbers(callback.body), facts);
  return { ...callback, url, headers: Object.fromEntries(headers), body };
}
