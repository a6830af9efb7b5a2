import { useState } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { Chain } from '../../api/responses.ts';
import { useFetch } from '../../api/use-fetch.ts';
import { LINK_POLL_INTERVAL_MS } from '../upstream-task.ts';

/** A step costs the node about 2 ms of CPU time per read, or 5 ms in a broken night. That is 1 or 2 % of a core. */
const POLL_INTERVAL_PER_STEP_MS = 300;

export const chainPollIntervalMs = ({ steps }: Pick<Chain, 'steps'>): number =>
  Math.max(LINK_POLL_INTERVAL_MS, POLL_INTERVAL_PER_STEP_MS * steps.length);

export interface ChainState {
  /** The time that the node selects. Its advice is the task's main button. Null until the node has responded. */
  readonly latest: Chain | null;
  /** The time that the user has selected, or else `latest`. */
  readonly shown: Chain | null;
  readonly at: string | null;
  /** Selecting the time of `latest` follows the node's choice again. */
  select(at: string | null): void;
  reload(): void;
}

/** Polls the chain of a task, and also its selected time. */
export function useChain(client: ApiClient, taskId: string): ChainState {
  const [at, setAt] = useState<string | null>(null);
  const path = `v1/tasks/${taskId}/chain`;
  const latest = useFetch<Chain>(client, path, {}, chainPollIntervalMs);
  const selected = useFetch<Chain>(client, at === null ? null : path, { at }, chainPollIntervalMs);
  return {
    latest: latest.value,
    shown: at !== null && selected.current ? selected.value : latest.value,
    at,
    select: (time) => setAt(time === latest.value?.time?.at ? null : time),
    reload() {
      latest.reload();
      selected.reload();
    },
  };
}
