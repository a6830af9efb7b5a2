import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import { setNewest } from '../../lib/collections/recent-map.ts';
import { isBackNavigation } from '../components/scroll-position.ts';
import { type ApiClient, type QueryParams, type ResponseParser, serializeQuery } from './client.ts';
import type { RequestProblem } from './problem.ts';

/** The state of a GET request that is polled while its component is mounted. */
export interface FetchState<T> {
  /** The latest response, or null before the first one. It is kept while the next request is in flight or fails. */
  readonly value: T | null;
  /** The error of the latest request, or null if that request succeeded. */
  readonly problem: RequestProblem | null;
  /** Whether `value` belongs to the current path and query rather than to earlier ones. */
  readonly current: boolean;
  reload(): void;
}

type State<T> = Pick<FetchState<T>, 'value' | 'problem'> & { readonly url: string | null };

/** The retry delay after an error or a stale read. It is short, because both conditions often clear quickly. */
const RETRY_DELAY_MS = 2_000;

const CACHE_ENTRIES_MAX = 30;
const cache = new Map<string, unknown>();

/** Clears the response cache, because the next user to sign in may have different permissions. */
export const clearResponseCache = (): void => cache.clear();

/**
 * Fetches when the path or query changes, and then polls at the given interval while the page is visible. The
 * interval can depend on the latest response. Functions must be stable, because a new one triggers a new request.
 */
export function useFetch<T>(
  client: ApiClient,
  path: string | null,
  query: QueryParams,
  interval: number | ((value: T) => number),
  read?: ResponseParser<T>,
): FetchState<T> {
  const url = path === null ? null : path + serializeQuery(query);
  const [state, setState] = useState<State<T>>(() => {
    // On back navigation, the cached response renders the page at once, so the scroll position can be restored.
    const cached = url !== null && isBackNavigation() ? (cache.get(url) as T | undefined) : undefined;
    return cached === undefined ? { value: null, problem: null, url: null } : { value: cached, problem: null, url };
  });
  const refetch = useRef<() => void>(() => {});

  useEffect(() => {
    if (url === null) return;
    const controller = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isInFlight = false;
    let intervalMs = typeof interval === 'number' ? interval : RETRY_DELAY_MS;
    const poll = async (): Promise<void> => {
      clearTimeout(timer);
      if (isInFlight) return;
      isInFlight = true;
      const result = await client.get<T>(url, {}, controller.signal, read);
      isInFlight = false;
      if (controller.signal.aborted) return;
      if (result.ok) setNewest(cache, url, result.value, CACHE_ENTRIES_MAX);
      setState((before) =>
        result.ok
          ? { value: result.value, problem: null, url }
          : { value: before.value, problem: result.problem, url: before.url },
      );
      if (result.ok && typeof interval !== 'number') intervalMs = interval(result.value);
      const isFinal = result.ok ? result.isStale !== true : result.problem.code === 'forbidden';
      if (intervalMs > 0)
        timer = setTimeout(pollIfVisible, isFinal ? intervalMs : Math.min(intervalMs, RETRY_DELAY_MS));
    };
    const pollIfVisible = (): void => {
      if (!document.hidden) void poll();
    };
    refetch.current = () => void poll();
    document.addEventListener('visibilitychange', pollIfVisible);
    void poll();
    return () => {
      controller.abort();
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', pollIfVisible);
    };
  }, [client, url, interval, read]);

  const reload = useCallback(() => refetch.current(), []);
  return { value: state.value, problem: state.problem, current: state.url === url, reload };
}
