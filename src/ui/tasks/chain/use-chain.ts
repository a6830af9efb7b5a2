import { useState } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { Chain, Task } from '../../api/responses.ts';
import { useFetch } from '../../api/use-fetch.ts';
import { LINK_POLL_INTERVAL_MS } from '../upstream-task.ts';

/** A step costs the node about 2 ms of CPU time per read, so an open page costs it less than 1 % of a core. */
const POLL_INTERVAL_PER_STEP_MS = 300;

export const chainPollIntervalMs = ({ steps }: Pick<Chain, 'steps'>): number =>
  Math.max(LINK_POLL_INTERVAL_MS, POLL_INTERVAL_PER_STEP_MS * steps.length);

export interface ChainState {
  /** Null until the node has responded, and for a task that cannot have links. */
  readonly value: Chain | null;
  /** The time that the user has selected. Null follows the newest one. */
  readonly at: string | null;
  /** Selecting the newest time follows the newest one again. */
  select(at: string | null): void;
  reload(): void;
}

/** Polls the chain of a task for the selected time. */
export function useChain(client: ApiClient, task: Task | null): ChainState {
  const [at, setAt] = useState<string | null>(null);
  const mayHaveLinks = task !== null && (task.key !== null || task.after != null);
  const path = mayHaveLinks ? `v1/tasks/${task.id}/chain` : null;
  const { value, reload } = useFetch<Chain>(client, path, { at }, chainPollIntervalMs);
  const select = (time: string | null): void => setAt(time === value?.times[0]?.at ? null : time);
  return { value: mayHaveLinks ? value : null, at, select, reload };
}
