import { formatDuration } from '../../lib/text/format-duration.ts';
import { describeWorker } from '../../tasks/runs/attempt-errors.ts';
import type { Attempt, Execution } from '../api/responses.ts';
import { Badge, StateBadge } from '../components/badge.tsx';
import { CopyableText } from '../components/copy-button.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { describeSendTime } from '../runs/run-delays.ts';
import {
  attemptDurationMs,
  createNextAttemptFormatter,
  describeAttempt,
  formatExcerptTitle,
  getRetryAdvice,
  splitExcerpt,
} from '../runs/run-labels.ts';
import { awaitsUpstream, listUnmetUpstream } from '../runs/upstream-wait.ts';
import { describeRecordActor } from './history-labels.ts';

interface NextAttemptProps {
  readonly execution: Execution;
  readonly isPaused: boolean;
  readonly isJob: boolean;
}

/** Shows when a run will be retried, or why it was not. */
export function NextAttempt({ execution, isPaused, isJob }: NextAttemptProps) {
  const { state, attempts, next_attempt_at, deadline_at } = execution;
  const last = attempts.at(-1);
  return (
    <>
      {next_attempt_at === null || state !== 'waiting' || isPaused || last === undefined ? null : (
        <p class="small quiet">
          Next attempt <Timestamp at={next_attempt_at} format={createNextAttemptFormatter(last)} />
        </p>
      )}
      {execution.cancelled_by == null ? null : (
        <p class="small">
          Cancelled by <bdi>{execution.cancelled_by}</bdi>
        </p>
      )}
      {execution.counts_as === 'failed' ? (
        <p class="small quiet">
          {execution.repaired ? 'Failed, and replaced by a backfill.' : 'Failed, not retried: the next run was due.'}
        </p>
      ) : null}
      {deadline_at == null || isJob ? null : (
        <p class="small quiet">
          Next attempt unless the target reports first: <Timestamp at={deadline_at} />
        </p>
      )}
    </>
  );
}

/** Shows who requested a manual run, a backfill or a chain. Who has retried it is not stored. */
export function RunRequester({ execution: { requested_by } }: { readonly execution: Execution }) {
  const actor = requested_by == null ? null : describeRecordActor({ by: requested_by });
  if (actor === null) return null;
  return (
    <span>
      {' '}
      Requested by <bdi>{actor}</bdi>.
    </span>
  );
}

/** The state `attempting` includes runs that wait in the queue of their sender, so `queued` takes precedence. */
export function RunBadge({ run }: { readonly run: Execution }) {
  const { state, counts_as, queued, attempts } = run;
  if (awaitsUpstream(run))
    return <Badge tone="idle">{listUnmetUpstream(run).length > 0 ? 'waiting for upstream' : 'waiting'}</Badge>;
  if (queued != null) return <Badge tone="warn">queued</Badge>;
  if (state === 'waiting' && attempts.at(-1)?.deferred === 'snoozed') return <Badge tone="idle">snoozed</Badge>;
  if (counts_as !== undefined) return <StateBadge state={counts_as === 'failed' ? 'failed' : 'skipped'} />;
  return <StateBadge state={state} attempts={attempts.length} />;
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
  readonly isJob: boolean;
}

export const AttemptList = ({ attempts, isJob }: AttemptListProps) => (
  <ol class="attempts">
    {attempts.map((attempt, at) => (
      <AttemptItem key={attempt.number} attempt={attempt} previous={attempts[at - 1]} isJob={isJob} />
    ))}
  </ol>
);

interface AttemptItemProps {
  readonly attempt: Attempt;
  readonly previous: Attempt | undefined;
  readonly isJob: boolean;
}

function AttemptItem({ attempt, previous, isJob }: AttemptItemProps) {
  // A stack often includes the message. The result of a job has its own panel.
  const isError = attempt.result !== 'succeeded' && attempt.deferred !== 'snoozed' && !attempt.interrupted;
  const { error_stack: stack = '' } = attempt;
  const { condition, excerpt } = splitExcerpt(attempt);
  const parts = stack.includes(excerpt?.split('\n', 1)[0] ?? '') && stack !== '' ? [stack] : [excerpt, stack];
  const text = isJob && !isError ? '' : parts.filter(Boolean).join('\n\n');
  const took = attemptDurationMs(attempt);
  const remedy = getRetryAdvice(attempt);
  return (
    <li class="attempt">
      <span class={`attempt-mark attempt-${attempt.result}`} aria-hidden="true" />
      <div>
        <span class="number">Attempt {attempt.number}</span> {describeAttempt(attempt, isJob)}
        <span class="quiet small">
          {' '}
          ·{' '}
          {attempt.worker === undefined ? (
            `from ${attempt.node_id}`
          ) : (
            <>
              on <bdi>{describeWorker(attempt.worker)}</bdi>
            </>
          )}
          {took === null ? '' : ` · took ${formatDuration(took)}`}
          {attempt.started_at === null ? '' : ` · ${describeSendTime(attempt.started_at, previous, attempt.error)}`}
        </span>
        {condition === null ? null : (
          <p class="small">
            <bdi>{condition}</bdi>
          </p>
        )}
        {remedy === null ? null : (
          <p class="small">
            {remedy} <a href="#/failed">Failures</a>.
          </p>
        )}
        {/* Hides the last progress report of a successful job, which would make the job look unfinished. */}
        {attempt.report == null || attempt.result === 'succeeded' ? null : <Report report={attempt.report} />}
        {attempt.log === undefined ? null : <AttemptText title="Log" text={attempt.log} />}
        {text === '' ? null : <AttemptText title={isJob ? 'Error' : formatExcerptTitle(attempt)} text={text} />}
      </div>
    </li>
  );
}

const AttemptText = ({ title, text }: { readonly title: string; readonly text: string }) => (
  <details class="excerpt" open>
    <summary class="small">{title}</summary>
    <CopyableText text={text} subject="the text" />
  </details>
);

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
