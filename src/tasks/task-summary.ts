import { extractRawJson } from '../lib/text/json-span.ts';
import type { Callback, Task, TaskDefinition } from './task.ts';

/** A shorter body shares a page of 4 KiB with its definition, so leaving it out would save nothing. */
export const SUMMARIZED_BODY_CHARS_MIN = 4_000;

export const PAYLOAD_SEARCH_NOTE = `Bodies of ${SUMMARIZED_BODY_CHARS_MIN} characters or more are not searched.`;

export const PAYLOAD_PREVIEW_CHARS_MAX = 200;

/** The start of a job's `data`, as JSON text. */
interface PayloadPreview {
  readonly text: string;
  readonly isTruncated: boolean;
}

/** A callback whose body was left out. Lists of runs show its preview, so they read no large payload. */
interface CallbackWithoutBody extends Omit<Callback, 'body'> {
  readonly bodyChars: number;
  readonly preview: PayloadPreview | null;
}

export interface DefinitionSummary extends Omit<TaskDefinition, 'callback'> {
  readonly callback: Callback | CallbackWithoutBody;
}

/**
 * A task for readers that neither send, show nor change its payload. It has every other field, including the headers
 * and the former callbacks. A `Task` is also a summary, but not the reverse, so a summary cannot be sent or stored.
 */
export interface TaskSummary extends Omit<Task, 'definition'> {
  readonly definition: DefinitionSummary;
}

/** Returns the same object if the body is short. */
export function summarize<Whole extends Pick<Task, 'definition'>>(
  whole: Whole,
): Omit<Whole, 'definition'> & Pick<TaskSummary, 'definition'> {
  const { definition } = whole;
  if ((definition.callback.body?.length ?? 0) < SUMMARIZED_BODY_CHARS_MIN) return whole;
  return { ...whole, definition: { ...definition, callback: omitBody(definition.callback) } };
}

/** The preview scans the body, and each heartbeat summarizes its task. */
const callbacksWithoutBody = new WeakMap<Callback, CallbackWithoutBody>();

function omitBody(callback: Callback): CallbackWithoutBody {
  const known = callbacksWithoutBody.get(callback);
  if (known !== undefined) return known;
  const { body, ...rest } = callback;
  const withoutBody = { ...rest, bodyChars: body?.length ?? 0, preview: previewPayload(body) };
  callbacksWithoutBody.set(callback, withoutBody);
  return withoutBody;
}

/** Returns null if the body has no `data`. */
export function previewPayload(body: string | null): PayloadPreview | null {
  const data = body === null ? null : extractRawJson(body, ['data']);
  if (data === null) return null;
  // In V8, a slice retains the whole string, so its characters are copied.
  const text = [...data.slice(0, PAYLOAD_PREVIEW_CHARS_MAX)].join('').toWellFormed();
  return { text, isTruncated: data.length > PAYLOAD_PREVIEW_CHARS_MAX };
}

export const countBodyChars = ({ definition: { callback } }: Pick<TaskSummary, 'definition'>): number =>
  'bodyChars' in callback ? callback.bodyChars : (callback.body?.length ?? 0);
