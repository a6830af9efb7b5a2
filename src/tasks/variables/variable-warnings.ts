/** Warnings about variables. They quote neither the URL nor the body (I11). */

import { isReceiverUrl } from '../callbacks/receiver.ts';
import type { TaskDraft } from '../decide/command.ts';
import { isJobPayload } from '../jobs/job-type.ts';
import type { TaskDefinition } from '../task.ts';
import {
  findBareName,
  findCallbackReferences,
  findReferences,
  hasReference,
  splitAtPath,
  unquoteNumbers,
} from './references.ts';

type WrittenTask = Pick<TaskDraft, 'name' | 'callback' | 'variables' | 'onFailure' | 'onSuccess'>;

/** Returns the narrowest scope that would replace a variable that is sent literally, or null if there is none. */
export function findMissingScope({ name, callback, variables }: WrittenTask): 'url' | 'all' | null {
  const { url, headers, body } = callback;
  if (variables === 'all' || isReceiverUrl(url)) return null;
  for (const header in headers) if (hasValidVariable(headers[header] ?? '')) return 'all';
  // A job's payload is application data, and may contain any text.
  if (body !== null && hasValidVariable(body) && !isJobPayload(name, body)) return 'all';
  return variables !== 'url' && hasReferenceInPath(url) ? 'url' : null;
}

/** Other text that resembles a variable, such as `${run:-1}`, may belong to a script. */
function hasValidVariable(text: string): boolean {
  if (!hasReference(text)) return false;
  for (const { variable } of findReferences(unquoteNumbers(text))) if (variable !== null) return true;
  return false;
}

/** A variable in a host has a warning of its own (`literal-placeholders.ts`). */
const hasReferenceInPath = (url: string | null | undefined): boolean =>
  url != null && hasReference(url) && hasReference(splitAtPath(url).path);

/** Warns of a variable that is sent literally. */
export function findLiteralVariableWarning(task: WrittenTask): string | null {
  const scope = findMissingScope(task);
  if (scope === 'url') return 'a variable in the URL is sent literally: set "variables" to "url" (--variables url)';
  if (scope === 'all')
    return 'a variable in a header or the body is sent literally: set "variables" to "all" (--variables all)';
  if (hasReferenceInPath(task.onFailure?.url) || hasReferenceInPath(task.onSuccess?.url))
    return 'a variable in a failure or success URL is sent literally: "variables" applies only to the callback';
  return null;
}

export function findVariableWarning(definition: TaskDefinition): string | null {
  const { callback, variables, alertAfter = 1 } = definition;
  const literalWarning = findLiteralVariableWarning(definition);
  if (literalWarning !== null || variables === undefined) return literalWarning;
  const bareName = findBareName(callback, variables);
  if (bareName !== undefined)
    return `\${${bareName}} is sent literally: to have it replaced, write \${run.${bareName}}`;
  if (findCallbackReferences(callback, variables).next().done === true)
    return '"variables" has nothing to replace: in a shell, put the text in single quotation marks';
  if (alertAfter > 1 && definition.schedule.kind !== 'once')
    return 'no later run repeats the "variables" of a failed run, and "alert_after" can hide that failure';
  return null;
}
