import { formatDuration } from '../../lib/text/format-duration.ts';
import { describeWaitCause } from '../../tasks/runs/waits.ts';
import type { Execution } from '../api/responses.ts';
import { formatDateTime } from '../components/relative-time.ts';
import { limitUrl, targetUrl } from '../route.ts';
import { describeAttempt } from './run-labels.ts';
import { buildRunTimeline, getRunStartMs, type TimelineSpan } from './run-timeline.ts';

interface RunWaterfallProps {
  readonly run: Execution;
  readonly nowMs: number;
  readonly isJob: boolean;
}

/** Draws the spans of a run on one time axis. The text of each row carries the same facts as its bar. */
export function RunWaterfall({ run, nowMs, isJob }: RunWaterfallProps) {
  const startMs = getRunStartMs(run);
  const spans = buildRunTimeline(run, nowMs);
  const totalMs = Math.max(1, ...spans.map(({ toMs }) => toMs - startMs));
  const percent = (ms: number): string => `${(100 * ms) / totalMs}%`;
  return (
    <ol class="waterfall" aria-label="Waterfall">
      <li>
        <span class="strong">{run.trigger === 'schedule' ? 'Due' : 'Requested'}</span>
        <span class="waterfall-axis quiet small number">
          <span>{formatTime(startMs)}</span>
          <span>{formatTime(startMs + totalMs)}</span>
        </span>
      </li>
      {spans.map((span, at) => (
        <li key={at}>
          <span>
            <SpanLabel span={span} previous={spans[at - 1]} isJob={isJob} />
          </span>
          <span class="waterfall-track" title={`${formatTime(span.fromMs)} to ${formatTime(span.toMs)}`}>
            <span
              class={`waterfall-bar waterfall-${toneOf(span)}${span.isOpen === true ? ' waterfall-open' : ''}`}
              style={{
                left: `min(${percent(span.fromMs - startMs)}, 100% - 3px)`,
                width: percent(span.toMs - span.fromMs),
              }}
            />
          </span>
          <span class="waterfall-duration number">{formatDuration(span.toMs - span.fromMs)}</span>
        </li>
      ))}
    </ol>
  );
}

const formatTime = (ms: number): string => formatDateTime(ms).slice(11);

function toneOf(span: TimelineSpan): string {
  if (span.kind === 'attempt') return span.attempt.result;
  if (span.kind === 'wait') return span.reason === 'backoff' ? 'backoff' : 'queued';
  return span.kind === 'upstream' ? 'queued' : 'gap';
}

interface SpanLabelProps {
  readonly span: TimelineSpan;
  readonly previous: TimelineSpan | undefined;
  readonly isJob: boolean;
}

function SpanLabel({ span, previous, isJob }: SpanLabelProps) {
  const isSnooze = previous?.kind === 'attempt' && previous.attempt.deferred === 'snoozed';
  switch (span.kind) {
    case 'attempt':
      return (
        <>
          <span class="strong">Attempt {span.attempt.number}</span> {describeAttempt(span.attempt, isJob)}
        </>
      );
    case 'upstream':
      return <span class="strong">Waiting for upstream tasks</span>;
    case 'manual_retry':
      return <span class="strong">Waiting for a manual retry</span>;
    case 'unexplained':
      return <span class="quiet">No reason was recorded</span>;
    case 'not_retained':
      return <span class="quiet">Earlier attempts, no longer retained</span>;
    case 'wait':
      if (span.reason === 'backoff') return <span class="strong">{isSnooze ? 'Snoozed' : 'Backoff'}</span>;
      return (
        <>
          <span class="strong">Queued</span> <WithResourceLinks text={describeWaitCause(span)} />
        </>
      );
  }
}

/** Turns the quoted names in the description of a wait into links. Only the name of a target contains `://`. */
export const WithResourceLinks = ({ text }: { readonly text: string }) => (
  <>
    {text.split('`').map((part, at) =>
      at % 2 === 0 ? (
        part
      ) : (
        <a key={at} href={part.includes('://') ? targetUrl(part) : limitUrl(part)}>
          <code>{part}</code>
        </a>
      ),
    )}
  </>
);
