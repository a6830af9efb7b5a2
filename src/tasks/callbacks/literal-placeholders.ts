/** Finds the text that looks like a variable or a secret reference, but that xcron would send literally. */

import type { TaskDraft } from '../decide/command.ts';
import { findBareName, findReferences, splitAtPath, unquoteNumbers } from '../variables/references.ts';
import { isReceiverUrl } from './receiver.ts';

/** The parts of a definition, a draft or a response that can contain a placeholder. */
export interface TaskRequests {
  readonly callback: {
    readonly url?: string;
    readonly headers?: Readonly<Record<string, string | undefined>>;
    readonly body?: string | null;
  };
  readonly variables?: TaskDraft['variables'];
  readonly onFailure?: { readonly url?: string | null } | null | undefined;
  readonly onSuccess?: { readonly url?: string | null } | null | undefined;
}

export interface Placeholder {
  /** No message quotes it, because it is a part of a URL or a body (I11). */
  readonly text: string;
  readonly subject: string;
  readonly remedy: string;
  /** The JSON Pointer of a URL that cannot be meant literally. Other text can. */
  readonly brokenUrl?: string;
}

/** `$HOST`, `${HOST}`, `$(HOST)` or `{{host}}`. The URL parser accepts these in a host, also when percent-encoded. */
const VARIABLE_IN_HOST = /[{$]|%24|%7b/i;
/** A form percent-encodes the reference. `${secret:-x}` and `${secret:0:4}` belong to a shell. */
const SECRET_REFERENCE = /(?:\$|%24)(?:\{|%7b)secret(?::|%3a)\w[\w.-]*(?:\}|%7d)/gi;

const DOLLAR = /\$|%24/;

/** Every write calls this, and few have a character with which a placeholder starts. */
export function findLiteralPlaceholders(task: TaskRequests): IteratorObject<Placeholder, undefined> {
  const { callback, onFailure, onSuccess } = task;
  const { url = '', headers = {}, body } = callback;
  const mayHaveOne =
    VARIABLE_IN_HOST.test(url) ||
    (onFailure?.url != null && VARIABLE_IN_HOST.test(onFailure.url)) ||
    (onSuccess?.url != null && VARIABLE_IN_HOST.test(onSuccess.url)) ||
    DOLLAR.test(body ?? '') ||
    Object.values(headers).some((text) => DOLLAR.test(text ?? ''));
  return mayHaveOne ? findInRequests(task) : [].values();
}

function* findInRequests({
  callback: { url = '', headers = {}, body = null },
  variables,
  onFailure,
  onSuccess,
}: TaskRequests): Generator<Placeholder, undefined> {
  for (const [field, notification] of Object.entries({ on_failure: onFailure, on_success: onSuccess }))
    yield* findInUrl(field, notification?.url ?? '', '"variables" applies only to the callback, so remove it');
  if (isReceiverUrl(url)) return;
  const isUrlExpanded = variables === 'url' || variables === 'all';
  yield* findInUrl('callback', url, isUrlExpanded ? null : 'set "variables" to "url" (--variables url)');
  if (isUrlExpanded) for (const bare of findWithoutPrefix(url)) yield { ...bare, brokenUrl: '/callback/url' };
  for (const text of Object.values(headers)) yield* findInText('a header', text ?? '', variables);
  if (body === null) return;
  yield* findInText('the body', body, variables);
  for (const [text] of body.matchAll(SECRET_REFERENCE))
    yield { text, subject: 'a secret reference in the body', remedy: 'move it to a header, or to the URL’s query' };
}

/** `remedy` is null if the variables of the path and query are replaced. */
function* findInUrl(field: string, url: string, remedy: string | null): Generator<Placeholder> {
  if (!/^https?:/i.test(url)) return;
  const { origin, path } = splitAtPath(url);
  const host = origin.slice(origin.lastIndexOf('@') + 1);
  if (VARIABLE_IN_HOST.test(host))
    yield { text: host, subject: 'a variable in the host', remedy: 'write its value', brokenUrl: `/${field}/url` };
  if (remedy === null) return;
  for (const { text } of findReferences(path)) yield { text, subject: `a variable in the ${field} URL`, remedy };
}

/** Only a valid variable counts. Other text, such as `${run:-1}`, may belong to a script. */
function* findInText(place: string, whole: string, variables: TaskRequests['variables']): Generator<Placeholder> {
  if (variables === 'all') return yield* findWithoutPrefix(whole);
  const remedy = 'set "variables" to "all" (--variables all)';
  for (const { text, variable } of findReferences(unquoteNumbers(whole)))
    if (variable !== null) yield { text, subject: `a variable in ${place}`, remedy };
}

function* findWithoutPrefix(whole: string): Generator<Placeholder> {
  const name = findBareName(whole);
  if (name !== undefined) yield { text: name, subject: `\${${name}}`, remedy: `write \${run.${name}}` };
}
