import type { Attempt, Execution } from '../api/responses.ts';
import { Badge } from '../components/badge.tsx';
import { ResponseExcerpt } from '../components/copy-button.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { describeSendTime } from './run-delays.ts';
import {
  attemptDurationMs,
  createNextAttemptFormatter,
  describeAttempt,
  formatElapsed,
  formatExcerptTitle,
  getRetryAdvice,
} from './run-labels.ts';

/** Shows when a run will be retried. */
export function NextAttempt({ execution, isPaused }: { readonly execution: Execution; readonly isPaused: boolean }) {
  const { state, attempts, next_attempt_at, deadline_at } = execution;
  const last = attempts.at(-1);
  return (
    <>
      {next_attempt_at === null || state !== 'waiting' || isPaused || last === undefined ? null : (
        <p class="small quiet">
          Next attempt <Timestamp at={next_attempt_at} format={createNextAttemptFormatter(last)} />
        </p>
      )}
      {deadline_at == null ? null : (
        <p class="small quiet">
          Next attempt unless the target reports first: <Timestamp at={deadline_at} />
        </p>
      )}
    </>
  );
}

/** Shows badges for a manual or backfill run, and for a run that started late. */
export const TriggerBadges = ({ execution: { trigger, late } }: { readonly execution: Execution }) => (
  <>
    {trigger === 'schedule' ? null : <Badge tone="idle">{trigger === 'manual' ? 'manual' : 'backfill'}</Badge>}
    {late ? <Badge tone="warn">late</Badge> : null}
  </>
);

interface AttemptListProps {
  readonly attempts: readonly Attempt[];
  /** Whether the response of the latest attempt is expanded. */
  readonly showsReason: boolean;
  /** Whether all responses are expanded and shown with their send times. */
  readonly isExpanded?: boolean;
}

export function AttemptList({ attempts, showsReason, isExpanded = false }: AttemptListProps) {
  return (
    <ol class="attempts">
      {attempts.map((attempt, at) => (
        <AttemptItem
          key={attempt.number}
          attempt={attempt}
          isOpen={isExpanded || (showsReason && attempt === attempts.at(-1))}
          times={isExpanded ? describeSendTime(attempt, attempts[at - 1]) : null}
        />
      ))}
    </ol>
  );
}

interface AttemptItemProps {
  readonly attempt: Attempt;
  readonly isOpen: boolean;
  readonly times: string | null;
}

function AttemptItem({ attempt, isOpen, times }: AttemptItemProps) {
  const took = attemptDurationMs(attempt);
  const remedy = getRetryAdvice(attempt);
  return (
    <li class="attempt">
      <span class={`attempt-mark attempt-${attempt.result}`} aria-hidden="true" />
      <div>
        <span class="number">Attempt {attempt.number}</span> {describeAttempt(attempt)}
        <span class="quiet small">
          {' '}
          · from {attempt.node_id}
          {took === null ? '' : ` · took ${formatElapsed(took)}`}
          {times === null ? '' : ` · ${times}`}
        </span>
        {remedy === null ? null : (
          <p class="small">
            {remedy} <a href="#/failed">Failures</a>.
          </p>
        )}
        {/* Hides the last progress report of a successful job, which would make the job look unfinished. */}
        {attempt.report == null || attempt.result === 'succeeded' ? null : <Report report={attempt.report} />}
        {attempt.excerpt === null || attempt.excerpt === '' ? null : (
          <details class="excerpt" open={isOpen}>
            <summary class="small">{formatExcerptTitle(attempt)}</summary>
            <ResponseExcerpt text={attempt.excerpt} />
            {attempt.error_stack === undefined ? null : <ResponseExcerpt text={attempt.error_stack} />}
          </details>
        )}
      </div>
    </li>
  );
}

/** The progress that the target has reported, with its message. */
function Report({ report }: { readonly report: NonNullable<Attempt['report']> }) {
  const { at, progress, message } = report;
  return (
    <p class="small">
      {progress === null ? null : (
        <>
          <progress max={100} value={progress} aria-label="Progress" /> <span class="number">{progress} %</span>{' '}
        </>
      )}
      {message === null ? null : <bdi>{message}</bdi>}
      <span class="quiet">
        {' '}
        · reported <Timestamp at={at} />
      </span>
    </p>
  );
}
