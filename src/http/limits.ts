import { invariant } from '../invariant.ts';
import { EXCEPT_ITEMS_MAX } from '../tasks/limits.ts';

/** All limits of the HTTP room (I10). The error catalogue says what happens when one is exceeded. */

/**
 * A larger body is answered with 413 `body_too_large`. The largest callback body fits in even if each of its letters is
 * written as an escape such as `\u0434`, three times as long.
 */
export const REQUEST_BODY_BYTES_MAX = 512 * 1_024;
/** The limit for a request with many tasks. Reading it occupies the event loop for some ten milliseconds. */
export const BULK_BODY_BYTES_MAX = 2 * 1_024 * 1_024;
export const BULK_TASKS_MAX = 1_000;
/**
 * How many tasks are checked and passed on before other requests get their turn. They also share one fsync of the log,
 * which takes as long as ten to fifty tasks.
 */
export const BULK_SLICE_TASKS = 125;
/** How many of these parts of one request may wait for their results. */
export const BULK_SLICES_AT_ONCE = 4;
/** The same for actions, which have no bodies to read. */
export const ACTION_SLICE_TASKS = 250;
/**
 * A task's body is copied to every node through the log. This limit makes sure that a batch of them fits into a
 * message.
 */
export const CALLBACK_BODY_BYTES_MAX = 128 * 1_024;
/** How deeply arrays and objects may be nested. Common JSON parsers fail between 512 and 1,000 levels. */
export const JSON_NESTING_MAX = 256;
/** The most members of an array or object outside of callback.body. It is higher than every individual limit. */
export const JSON_MEMBERS_MAX = 64;

/** The limit for the request line and all headers together. node:http itself answers 431. */
export const HEAD_BYTES_MAX = 16 * 1_024;
export const HEADERS_MAX = 100;
/** A longer head is left to node:http (direct-connections.ts). */
export const PLAIN_HEAD_BYTES_MAX = 2_048;
export const URL_CHARS_MAX = 4_096;

export const NAME_CHARS_MAX = 200;
export const TAGS_MAX = 20;
export const TAG_CHARS_MAX = 64;
export const SEARCH_CHARS_MAX = 300;
export const IDEMPOTENCY_KEY_CHARS_MAX = 255;
export const CURSOR_CHARS_MAX = 160;

export const PAGE_ITEMS_DEFAULT = 100;
export const PAGE_ITEMS_MAX = 1_000;
/**
 * A page ends early, with a cursor, when its text is this long. A thousand tasks with the largest bodies would be 128
 * MB.
 */
export const PAGE_CHARS_MAX = 4 * 1_024 * 1_024;
/** How many tasks are read from the node at once, for the same reason. */
export const PAGE_SLICE_ITEMS = 50;
/** The most tasks, or failures, that are looked at for one page of a list with a filter that has no index. */
export const LIST_LOOKED_AT_MAX = 2_000;
/** How many failing tasks are counted for the list of them. Each has to be read, because some may not be seen. */
export const FAILING_COUNTED_MAX = 100;
/** The most runs that one answer groups, and how many of them are read at once. */
export const FAILURES_GROUPED_MAX = 10_000;
export const FAILURES_READ_AT_ONCE = 1_000;
export const RECENT_RUNS_MAX = 10;
/**
 * Answers up to this size are sent no matter how many others are unread: health, metrics, errors and most single tasks.
 */
export const SMALL_ANSWER_CHARS_MAX = 64 * 1_024;
/** Shorter answers fit into one packet anyway. */
export const COMPRESSED_CHARS_MIN = 1_024;
export const HELD_ANSWERS_RETRY_AFTER_MS = 5_000;
/** Pages of executions are shorter, because each attempt may carry up to 1 KB of a failed response. */
export const EXECUTION_PAGE_ITEMS_DEFAULT = 20;
export const EXECUTION_PAGE_ITEMS_MAX = 100;
export const PREVIEW_COUNT_DEFAULT = 5;
export const PREVIEW_COUNT_MAX = 100;

/** Limits for the web pages, which are kept in memory. */
export const UI_FILES_MAX = 200;
export const UI_BYTES_MAX = 8 * 1_024 * 1_024;

/** How many due times a backfill looks at in one request, and how many before others get their turn. */
export const BACKFILL_TIMES_MAX = 1_000;
export const BACKFILL_SLICE_TIMES = 25;

/** A reader of events that receives nothing for three of these intervals knows that the connection is lost. */
export const EVENT_HEARTBEAT_MS = 10_000;
/** How soon to try again if no leader could be asked about a token. */
export const TOKEN_RETRY_AFTER_MS = 1_000;
/** How often a node looks whether the token of an open event stream, or of a program that receives callbacks, still works. */
export const TOKEN_LOOK_MS = 1_000;
/** How soon a browser should reconnect. */
export const EVENT_RETRY_MS = 1_000;
/**
 * A reader that accepts no data for this long is disconnected. It can continue after the last event that it has seen.
 */
export const EVENTS_STUCK_MS = 30_000;
export const EVENTS_RETRY_AFTER_MS = 1_000;

/**
 * The most errors reported for one request. A person corrects the first few anyway, and a longer list would only allow
 * huge answers.
 */
export const ERRORS_TOLD_MAX = 20;

/** How often an update without If-Match is tried again after a conflict with another change. */
export const UPDATE_TRIES_MAX = 5;

export interface ConnectionLimits {
  /** A further connection is answered with 503 and closed. */
  readonly openMax: number;
  /**
   * The time limit for the head of a request; `requestMs` is the limit for the whole request. After that, it is
   * answered with 408, and the connection is closed.
   */
  readonly headMs: number;
  readonly requestMs: number;
  readonly keepAliveMs: number;
  /** A connection is closed if the client reads nothing of its answer for this long. */
  readonly stuckMs: number;
  /**
   * The limit for unread answers and for pages that are being built, over all connections. Beyond it, reads are refused
   * as `overloaded`.
   */
  readonly heldBytesMax: number;
  /** How long an orderly shutdown waits for running requests before it closes their connections. */
  readonly closeGraceMs: number;
}

export const CONNECTION_LIMITS: ConnectionLimits = {
  openMax: 4_096,
  headMs: 10_000,
  requestMs: 30_000,
  keepAliveMs: 30_000,
  stuckMs: 30_000,
  heldBytesMax: 64 * 1_024 * 1_024,
  closeGraceMs: 10_000,
};

/**
 * How long requests that may write are gathered while connections arrive. This is enough for some 250 connections on
 * one core of 2 GHz. Further ones are accepted only after these requests have run.
 */
export const GATHERED_MS_MAX = 40;
/** How often the node looks whether the files of its certificate have changed. */
export const CERTIFICATE_LOOK_MS = 2_000;
/** How often the server looks for expired requests. */
export const CONNECTIONS_CHECKED_EVERY_MS = 500;
/** How often the server looks for idle connections while it is closing. */
export const CLOSE_LOOKS_EVERY_MS = 25;

invariant(
  3 * CALLBACK_BODY_BYTES_MAX < REQUEST_BODY_BYTES_MAX,
  'I10',
  'the largest callback body must fit into a request',
);
invariant(
  EXCEPT_ITEMS_MAX <= JSON_MEMBERS_MAX,
  'I10',
  'a request must have room for the highest number of excepted days',
);
invariant(TAGS_MAX < JSON_MEMBERS_MAX, 'I10', 'the highest number of tags must be below the general limit for members');
invariant(URL_CHARS_MAX < HEAD_BYTES_MAX, 'I10', 'the longest URL must fit into the head of a request');
invariant(PLAIN_HEAD_BYTES_MAX < HEAD_BYTES_MAX, 'I10', 'a head on the fast path must be within the general limit');
invariant(
  CONNECTION_LIMITS.headMs < CONNECTION_LIMITS.requestMs,
  'I10',
  'the time limit for a head must be shorter than that for its request',
);
