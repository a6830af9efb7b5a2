/**
 * A parser for Server-Sent Events (WHATWG HTML §9.2.6), used by the CLI and the dashboard. The dashboard cannot use the
 * browser's EventSource, which cannot send a token.
 */
export interface ServerSentEvent {
  /** The id from which to resume if the connection ends after this event. */
  readonly lastId: string;
  readonly event: string;
  readonly data: string;
}

export interface ServerSentEventReader {
  /** Parses the next chunk of the stream, which may end anywhere, and returns the events that it completes. */
  push(text: string): readonly ServerSentEvent[];
  /** The last event id, which is empty before the first event. A block without data also updates it. */
  readonly lastId: string;
}

/**
 * The size limit for one event. The server's events are far smaller, so a longer one means that the input is not an
 * event stream.
 */
const EVENT_CHARS_MAX = 1_048_576;

export function createServerSentEventReader(): ServerSentEventReader {
  let buffer = '';
  let lastId = '';
  let id = '';
  let event = '';
  let data: string[] = [];

  function parseLine(line: string): void {
    const colon = line.indexOf(':');
    // A line that begins with a colon is a comment.
    if (colon === 0) return;
    const field = colon === -1 ? line : line.slice(0, colon);
    const value = colon === -1 ? '' : line.slice(colon + 1).replace(/^ /, '');
    if (field === 'data') data.push(value);
    else if (field === 'event') event = value;
    else if (field === 'id' && !value.includes('\0')) id = value;
  }

  function dispatch(): ServerSentEvent | null {
    lastId = id;
    const completed =
      data.length === 0 ? null : { lastId, event: event === '' ? 'message' : event, data: data.join('\n') };
    event = '';
    data = [];
    return completed;
  }

  return {
    get lastId() {
      return lastId;
    },
    push(text) {
      buffer += text;
      const events: ServerSentEvent[] = [];
      // A trailing carriage return may be the first half of a CRLF.
      const lines = buffer.split(/\r\n|\n|\r(?!$)/);
      buffer = lines.pop() ?? '';
      for (const line of lines) {
        if (line !== '') parseLine(line);
        else {
          const completed = dispatch();
          if (completed !== null) events.push(completed);
        }
      }
      if (buffer.length + data.reduce((sum, one) => sum + one.length, 0) > EVENT_CHARS_MAX)
        throw new RangeError('a server-sent event exceeds the size limit');
      return events;
    },
  };
}
