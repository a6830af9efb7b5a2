import type { ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { type ConnectionLimits, SMALL_RESPONSE_CHARS_MAX } from '../limits.ts';

/**
 * Backpressure for responses. Tracks the bytes that clients have requested but not yet read, across all connections. A
 * page of tasks can be 4 MiB, so a client that opens many connections and never reads could exhaust the node's memory.
 * Responses that the socket accepts immediately, which includes all small ones, are not counted.
 */
export interface ResponseBufferBudget {
  readonly isFull: boolean;
  /** Charges the budget for a page under construction. A negative number releases the bytes. */
  add(bytes: number): void;
  /** Whether the budget allows this response to be sent. Small responses are always allowed. */
  canSend(body: string): boolean;
  /** Tracks the unread part of a response. Call it right after the entire response has been written. */
  track(response: ServerResponse, connection: Socket): void;
}

export function createResponseBufferBudget({
  stallTimeoutMs,
  bufferedBytesMax,
}: ConnectionLimits): ResponseBufferBudget {
  /**
   * Unread bytes are tracked per connection, because node:http emits no event for a queued pipelined response when its
   * connection closes.
   */
  const unread = new Map<Socket, number>();
  let bufferedBytes = 0;
  const isFull = (): boolean => bufferedBytes >= bufferedBytesMax;

  function count(connection: Socket, bytes: number): void {
    const before = unread.get(connection);
    if (before === undefined) return;
    unread.set(connection, before + bytes);
    bufferedBytes += bytes;
  }

  return {
    get isFull() {
      return isFull();
    },
    add(bytes) {
      bufferedBytes += bytes;
    },
    canSend: (body) => body.length <= SMALL_RESPONSE_CHARS_MAX || !isFull(),
    track(response, connection) {
      if (!hasUnreadData(response, connection)) return;
      const { writableLength } = response;
      if (!unread.has(connection)) {
        unread.set(connection, 0);
        connection.once('close', () => {
          count(connection, -(unread.get(connection) ?? 0));
          unread.delete(connection);
        });
      }
      count(connection, writableLength);
      response.once('finish', () => count(connection, -writableLength));
      closeOnStall(response, connection, stallTimeoutMs);
    },
  };
}

/** Whether part of the response is still buffered. Responses without a socket (`inject`) are read immediately. */
const hasUnreadData = ({ writableLength }: ServerResponse, connection: Socket): boolean =>
  writableLength > 0 && connection instanceof Socket && !connection.destroyed;

/**
 * Closes the connection if the client reads no response data for `stallTimeoutMs`. Detection can take twice as long,
 * because Node checks for progress only when the timeout expires.
 */
export function closeOnStall(response: ServerResponse, connection: Socket, stallTimeoutMs: number): void {
  if (!hasUnreadData(response, connection)) return;
  // For a response that is queued behind another one, the timeout starts when it reaches the socket.
  response.setTimeout(stallTimeoutMs);
  // Clear the timeout, because the next request may run for a long time without sending data. This listener runs before
  // node:http sets its own idle timeout.
  response.prependOnceListener('finish', () => connection.setTimeout(0));
}
