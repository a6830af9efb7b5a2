import { useEffect, useState } from 'preact/hooks';
import { formatDateTimeWithZone, formatRelativeTime } from './relative-time.ts';

const TICK_MS = 1_000;
const listeners = new Set<(nowMs: number) => void>();
let timer: ReturnType<typeof setInterval> | undefined;

/** Returns the current time, updated once per second. All components share one timer. */
export function useNow(): number {
  const [nowMs, setNow] = useState(() => Date.now());
  useEffect(() => {
    listeners.add(setNow);
    timer ??= setInterval(() => {
      const at = Date.now();
      for (const tick of listeners) tick(at);
    }, TICK_MS);
    return () => {
      listeners.delete(setNow);
      if (listeners.size > 0) return;
      clearInterval(timer);
      timer = undefined;
    };
  }, []);
  return nowMs;
}

export interface TimestampProps {
  readonly at: string | null;
  /** Also shows the exact time below the relative time. */
  readonly full?: boolean;
  /** Formats the relative time. */
  readonly format?: typeof formatRelativeTime;
}

/** Shows a time relative to now, and the exact time in the display time zone. */
export function Timestamp({ at, full = false, format = formatRelativeTime }: TimestampProps) {
  const nowMs = useNow();
  if (at === null) return <span class="quiet">–</span>;
  const atMs = Date.parse(at);
  const exact = formatDateTimeWithZone(atMs);
  return (
    <time dateTime={at} title={full ? at : exact} class={full ? 'instant' : undefined}>
      {format(atMs, nowMs)}
      {full ? <span class="quiet small">{exact}</span> : null}
    </time>
  );
}
