import { useEffect, useRef, useState } from 'preact/hooks';
import { createServerSentEventReader } from '../../lib/text/server-sent-events.ts';
import type { ApiClient } from '../api/client.ts';

/**
 * The cluster's live event stream (server-sent events). All components of a page share one connection, which is open
 * while it has a listener. After a disconnect, it reconnects with exponential backoff and resumes after the last event
 * ID. The browser's EventSource could do the same, but cannot send the token.
 */
export interface LiveEvents {
  readonly state: LiveConnectionState;
  /** Adds a listener, and returns the unsubscribe function. */
  listen(listener: LiveListener): () => void;
}

/** The connection state of the live event stream. `off` means that it has no listeners or that the page is hidden. */
export type LiveConnectionState = 'off' | 'connecting' | 'live' | 'broken';

export interface LiveEvent {
  readonly id: string;
  /** One of the kinds in docs/events.md, or `gap` if some events are missing. */
  readonly kind: string;
  readonly at?: string | null;
  readonly task_id?: string;
  readonly [detail: string]: unknown;
}

interface LiveListener {
  event(event: LiveEvent): void;
  state?(state: LiveConnectionState): void;
}

interface LiveOptions {
  readonly client: Pick<ApiClient, 'stream'>;
  /** Calls `run` after the delay, and returns a function that cancels the timer. */
  readonly setTimer: (delayMs: number, run: () => void) => () => void;
  /** Whether the page is visible. */
  readonly isVisible: () => boolean;
}

export const RECONNECT_DELAY_MS_MIN = 500;
export const RECONNECT_DELAY_MS_MAX = 15_000;
/**
 * The idle timeout: three heartbeat intervals. After this time without data the connection counts as lost, even if it
 * is still open.
 */
export const STREAM_IDLE_TIMEOUT_MS = 30_000;

interface LiveStream extends LiveEvents {
  /** Opens or closes the connection as needed. Call it when the page's visibility may have changed. */
  updateConnection(): void;
}

export function createLiveEvents({ client, setTimer, isVisible }: LiveOptions): LiveStream {
  const listeners = new Set<LiveListener>();
  let state: LiveConnectionState = 'off';
  let lastId: string | null = null;
  let running: AbortController | null = null;
  let failures = 0;

  function transitionTo(next: LiveConnectionState): void {
    if (state === next) return;
    state = next;
    for (const listener of listeners) listener.state?.(next);
  }

  function updateConnection(): void {
    const shouldConnect = listeners.size > 0 && isVisible();
    if (shouldConnect && running === null) {
      running = new AbortController();
      void run(running.signal);
    } else if (!shouldConnect && running !== null) {
      running.abort();
      running = null;
      transitionTo('off');
    }
  }

  async function run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      transitionTo(failures === 0 ? 'connecting' : 'broken');
      const result = await client.stream('v1/events', { after: lastId }, signal);
      if (signal.aborted) return;
      if (result.ok) await read(result.value, signal);
      // The last event ID belongs to another cluster, for example after a restore. The stream restarts with new events,
      // and the page reloads its data.
      else if (result.problem.code === 'event_id_refused') restartAfterGap();
      if (signal.aborted) return;
      failures += 1;
      transitionTo('broken');
      const delayMs = Math.min(RECONNECT_DELAY_MS_MAX, RECONNECT_DELAY_MS_MIN * 2 ** (failures - 1));
      await new Promise<void>((resolve) => {
        const cancelTimer = setTimer(delayMs, resolve);
        signal.addEventListener('abort', () => {
          cancelTimer();
          resolve();
        });
      });
    }
  }

  function restartAfterGap(): void {
    lastId = null;
    emit({ id: '', kind: 'gap' });
  }

  function emit(event: LiveEvent): void {
    for (const listener of listeners) listener.event(event);
  }

  async function read(body: ReadableStream<Uint8Array>, signal: AbortSignal): Promise<void> {
    const reader = createServerSentEventReader();
    const chunks = body.getReader();
    const decoder = new TextDecoder();
    const cancel = (): void => void chunks.cancel().catch(() => {});
    signal.addEventListener('abort', cancel);
    let cancelTimer = setTimer(STREAM_IDLE_TIMEOUT_MS, cancel);
    try {
      for (;;) {
        const { value, done } = await chunks.read();
        if (done || signal.aborted) return;
        cancelTimer();
        cancelTimer = setTimer(STREAM_IDLE_TIMEOUT_MS, cancel);
        failures = 0;
        transitionTo('live');
        for (const { event, data } of reader.push(decoder.decode(value, { stream: true }))) {
          if (event !== 'end') emit(JSON.parse(data) as LiveEvent);
        }
        lastId = reader.lastId === '' ? lastId : reader.lastId;
      }
    } catch {
      // The connection broke. The stream resumes after the last complete event.
    } finally {
      cancelTimer();
      signal.removeEventListener('abort', cancel);
    }
  }

  return {
    get state() {
      return state;
    },
    listen(listener) {
      listeners.add(listener);
      updateConnection();
      return () => {
        listeners.delete(listener);
        updateConnection();
      };
    },
    updateConnection,
  };
}

/**
 * Reloads a page's data after relevant events, throttled: soon after the first event, and then at most once per
 * `throttleMs`. A gap in the stream also triggers a reload.
 */
export function useReloadOnEvent(
  events: LiveEvents,
  isRelevant: (event: LiveEvent) => boolean,
  reload: () => void,
  throttleMs = 1_000,
): void {
  const latest = useRef({ isRelevant, reload });
  latest.current = { isRelevant, reload };
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let notBeforeMs = 0;
    const scheduleReload = (): void => {
      timer ??= setTimeout(
        () => {
          timer = undefined;
          notBeforeMs = performance.now() + throttleMs;
          latest.current.reload();
        },
        Math.max(DEBOUNCE_MS, notBeforeMs - performance.now()),
      );
    };
    const stop = events.listen({
      event(event) {
        if (event.kind === 'gap' || latest.current.isRelevant(event)) scheduleReload();
      },
      // Reloads on connect, because events may have been missed, and on disconnect, because the reload shows the
      // reason.
      state(state) {
        if (state === 'live' || state === 'broken') scheduleReload();
      },
    });
    return () => {
      stop();
      clearTimeout(timer);
    };
  }, [events, throttleMs]);
}

/** The debounce delay, so that a burst of related events causes only one reload. */
const DEBOUNCE_MS = 50;

export function useLiveState(events: LiveEvents): LiveConnectionState {
  const [state, setState] = useState(events.state);
  useEffect(() => {
    setState(events.state);
    return events.listen({ event() {}, state: setState });
  }, [events]);
  return state;
}
