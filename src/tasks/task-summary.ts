import type { Callback, Task, TaskDefinition } from './task.ts';

/** A shorter body shares a page of 4 KiB with its definition, so leaving it out would save nothing. */
export const SUMMARIZED_BODY_CHARS_MIN = 4_000;

/** A callback whose body was left out. Only its length is known. */
interface CallbackWithoutBody extends Omit<Callback, 'body'> {
  readonly bodyChars: number;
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
  const bodyChars = definition.callback.body?.length ?? 0;
  if (bodyChars < SUMMARIZED_BODY_CHARS_MIN) return whole;
  const { body: _body, ...callback } = definition.callback;
  return { ...whole, definition: { ...definition, callback: { ...callback, bodyChars } } };
}

export const countBodyChars = ({ definition: { callback } }: Pick<TaskSummary, 'definition'>): number =>
  'bodyChars' in callback ? callback.bodyChars : (callback.body?.length ?? 0);
