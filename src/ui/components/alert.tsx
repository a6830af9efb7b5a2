import type { ComponentChildren } from 'preact';
import type { RequestProblem } from '../api/problem.ts';
import { Button } from './button.tsx';
import { useLastKnownStatus } from './last-known-status.ts';
import { formatStartTime } from './relative-time.ts';

export interface AlertProps {
  readonly kind: 'bad' | 'warn' | 'good' | 'quiet';
  readonly title: string;
  readonly children?: ComponentChildren;
  /**
   * Adds a Dismiss button, for an alert about a one-off event. An alert about a condition disappears when the condition
   * ends.
   */
  readonly onDismiss?: () => void;
}

/** An inline alert. Screen readers announce errors immediately, and other alerts when they are idle. */
export function Alert({ kind, title, children, onDismiss }: AlertProps) {
  return (
    <div class={`notice notice-${kind}`} role={kind === 'bad' ? 'alert' : 'status'}>
      <div class="notice-title">{title}</div>
      {children === undefined ? null : <div class="quiet">{children}</div>}
      {onDismiss === undefined ? null : (
        <div class="buttons">
          <Button onClick={onDismiss}>Dismiss</Button>
        </div>
      )}
    </div>
  );
}

interface ProblemAlertProps {
  readonly problem: RequestProblem | null;
  readonly onDismiss?: () => void;
}

export function ProblemAlert({ problem, onDismiss }: ProblemAlertProps) {
  if (problem === null) return null;
  return (
    <Alert kind="bad" title={problem.title} {...(onDismiss === undefined ? {} : { onDismiss })}>
      {problem.kind === 'unreachable' && onDismiss === undefined ? (
        <>
          {problem.detail} <OtherNodeLinks />
        </>
      ) : problem.detail === '' ? undefined : (
        problem.detail
      )}
    </Alert>
  );
}

/** Links to the same page on the other nodes, because a page can call only the node that served it. */
function OtherNodeLinks() {
  const status = useLastKnownStatus();
  if (status === null) return null;
  const { nodeId, respondedAtMs, others } = status;
  const pageName = location.pathname.split('/').at(-1);
  return (
    <>
      Showing the last response from {nodeId} at {formatStartTime(respondedAtMs, Date.now())}.
      {others.length === 0 ? null : ' Open this page on another node: '}
      {others.map((other, at) => (
        <>
          {at === 0 ? '' : ', '}
          <a key={other.nodeId} href={`${other.url}/${pageName}${location.hash}`} rel="noreferrer">
            {other.nodeId}
          </a>
        </>
      ))}
    </>
  );
}
