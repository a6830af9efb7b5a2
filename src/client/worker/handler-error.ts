/** Converts whatever a handler throws to text. Reading a thrown value can throw too, so every access is guarded. */

export interface ErrorDescription {
  readonly type: string;
  /** The messages of the error and its causes. */
  readonly message: string;
  /** Their stacks, shortened to what a node stores. */
  readonly stack: string;
  /** Their complete stacks, for the worker's log. */
  readonly fullStack: string;
}

const ERRORS_MAX = 8;
const TYPE_CHARS_MAX = 100;
const MESSAGE_BYTES_MAX = 1_000;
const STACK_BYTES_MAX = 4_096;
/** A node removes the start of a secret that was cut off before this mark. */
const TRUNCATION_MARK = '[truncated]';

export function describeError(error: unknown): ErrorDescription {
  const errors = listWithCauses(error);
  const messages = errors.map(messageOf);
  // A wrapper often quotes the message of its cause.
  const distinct = messages.filter((message, at) => message !== '' && !messages[at - 1]?.endsWith(message));
  const stacks = errors.flatMap((one, at) => splitStack(`${at === 0 ? '' : 'Caused by: '}${stackOf(one)}`));
  const type = typeOf(error).slice(0, TYPE_CHARS_MAX);
  return {
    type,
    message: joinWithin(distinct, ': ', MESSAGE_BYTES_MAX) || type,
    stack: joinWithin(stacks, '\n', STACK_BYTES_MAX),
    fullStack: stacks.join('\n'),
  };
}

/** Lists an error, its causes and the members of an `AggregateError`, depth first. */
function listWithCauses(error: unknown, found = new Set<unknown>()): readonly unknown[] {
  found.add(error);
  const members = readProperty(error, 'errors');
  for (const cause of [readProperty(error, 'cause'), ...(Array.isArray(members) ? members.slice(0, ERRORS_MAX) : [])])
    if (cause != null && !found.has(cause) && found.size < ERRORS_MAX) listWithCauses(cause, found);
  return [...found];
}

/** A subclass that sets no `name` inherits `Error`, so its class says more. */
function typeOf(error: unknown): string {
  const name = readText(error, 'name');
  if (name && name !== 'Error') return name;
  return readText(readProperty(error, 'constructor'), 'name') || 'Error';
}

function messageOf(error: unknown): string {
  try {
    return readText(error, 'message') ?? String(typeof error === 'object' ? JSON.stringify(error) : error);
  } catch {
    return 'the handler threw a value that has no text';
  }
}

/** Only V8 begins a stack with the message, and it misses later changes to it. */
function stackOf(error: unknown): string {
  const message = messageOf(error);
  const stack = readText(error, 'stack');
  return stack?.includes(message) ? stack : `${typeOf(error)}: ${message}${stack ? `\n${stack}` : ''}`;
}

/** Separates the message from the frames. */
function splitStack(stack: string): readonly string[] {
  const at = stack.indexOf('\n    at ');
  return at < 0 ? [stack] : [stack.slice(0, at), stack.slice(at + 1)];
}

/** Shortens the longest parts, so that a long message cannot displace the frames and causes after it. */
function joinWithin(parts: readonly string[], separator: string, bytesMax: number): string {
  const shortened = [...parts];
  const shortestFirst = [...parts.entries()].sort(([, a], [, b]) => a.length - b.length);
  let bytesLeft = bytesMax - parts.length * (separator.length + TRUNCATION_MARK.length);
  for (const [done, [at, part]] of shortestFirst.entries()) {
    const share = new Uint8Array(Math.floor(bytesLeft / (parts.length - done)));
    const { read, written } = new TextEncoder().encodeInto(part, share);
    if (read < part.length) shortened[at] = part.slice(0, read) + TRUNCATION_MARK;
    bytesLeft -= written;
  }
  return shortened.join(separator);
}

export function readText(value: unknown, property: string): string | undefined {
  const text = readProperty(value, property);
  return typeof text === 'string' ? text : undefined;
}

function readProperty(value: unknown, property: string): unknown {
  try {
    return (value as Record<string, unknown> | null | undefined)?.[property];
  } catch {
    return undefined;
  }
}
