import { isJobPayload } from '../jobs/job-type.ts';

/** The parts of a definition, a draft or a form that can contain a placeholder. */
export interface TaskRequests {
  readonly name?: string | null;
  readonly callback?: { readonly url: string; readonly body: string | null };
  readonly onFailure?: { readonly url: string | null } | null | undefined;
  readonly onSuccess?: { readonly url: string | null } | null | undefined;
}

const HTTP_URL = /^https?:/i;
/** `$HOST`, `${HOST}`, `$(HOST)` or `{{host}}`. The URL parser accepts these in a host, also when percent-encoded. */
const VARIABLE_IN_HOST = /^https?:[/\\]*[^/\\?#]*(?:[{$]|%24|%7b)/i;
/** A form percent-encodes the reference. */
const SECRET_REFERENCE = /(?:\$|%24)(?:\{|%7b)secret(?::|%3a)/i;

/** Warns of placeholders that xcron does not replace. A warning quotes neither the URL nor the body (I11). */
export function listPlaceholderWarnings({ name, callback, onFailure, onSuccess }: TaskRequests): readonly string[] {
  const { url, body } = callback ?? { url: '', body: null };
  const warnings: string[] = [];
  if (VARIABLE_IN_HOST.test(url)) warnings.push(describeVariable('callback'));
  if (VARIABLE_IN_HOST.test(onFailure?.url ?? '')) warnings.push(describeVariable('failure'));
  if (VARIABLE_IN_HOST.test(onSuccess?.url ?? '')) warnings.push(describeVariable('success'));
  // A job's payload is application data, and may contain any text.
  if (body !== null && HTTP_URL.test(url) && SECRET_REFERENCE.test(body) && !isJobPayload(name ?? null, body))
    warnings.push(
      'a secret reference in the body is sent literally: move it to a header, or to the URL’s path or query',
    );
  return warnings;
}

const describeVariable = (kind: string): string =>
  `the host of the ${kind} URL contains a variable, which xcron does not expand: write the host name itself`;
