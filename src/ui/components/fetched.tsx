import type { ComponentChildren } from 'preact';
import type { FetchState } from '../api/use-fetch.ts';
import { Alert, ProblemAlert } from './alert.tsx';
import { useUser } from './permission.tsx';
import { Skeleton } from './placeholders.tsx';
import { isPerson } from './teams.ts';

interface FetchedProps<T> {
  readonly state: Pick<FetchState<T>, 'value' | 'problem'>;
  /** The number of placeholder lines while loading. */
  readonly lines?: number;
  /** Returns what to show instead of the content if the response has nothing to list, and otherwise false. */
  readonly empty?: (value: T) => ComponentChildren;
  readonly children: (value: T) => ComponentChildren;
}

/** Shows a request as loading, failed, empty or loaded. If a refresh fails, the last response stays below the error. */
export function Fetched<T>({ state: { value, problem }, lines = 6, empty, children }: FetchedProps<T>) {
  const credential = isPerson(useUser()) ? 'role' : 'token';
  if (problem?.code === 'forbidden')
    return (
      <Alert kind="quiet" title={`This page is not available with your ${credential}`}>
        {problem.detail}
      </Alert>
    );
  return (
    <>
      <ProblemAlert problem={problem} />
      {value === null ? problem === null && <Skeleton lines={lines} /> : empty?.(value) || children(value)}
    </>
  );
}
