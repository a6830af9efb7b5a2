import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { ChainStep, Task } from '../../api/responses.ts';
import { Badge, StateBadge } from '../../components/badge.tsx';
import { HealthBadge } from '../../components/health-badge.tsx';
import { escapeBidiOverrides, isolateBidi } from '../../components/names.ts';
import { Timestamp } from '../../components/timestamp.tsx';
import { runUrl } from '../../route.ts';
import { useUpstreamTask } from '../upstream-task.ts';
import { type ChainLine, layOutChain } from './chain-layout.ts';
import { findBlockedSteps } from './chain-steps.ts';
import { chainPollIntervalMs } from './use-chain.ts';
import { useStepName } from './use-step-name.ts';

/** Each upstream task outside the chain costs a request per poll. Any further ones are shown without their health. */
const OUTSIDE_TASKS_READ_MAX = 20;
/** About two lines of a box. */
const NAME_LENGTH_MAX = 38;

interface ChainGraphProps {
  readonly client: ApiClient;
  readonly task: Task;
  readonly steps: readonly ChainStep[];
}

/** Draws the steps of a chain with their runs. On a phone, the same elements form a list. */
export function ChainGraph({ client, task, steps }: ChainGraphProps) {
  const { boxes, lines, width, height } = useMemo(() => layOutChain(steps), [steps]);
  const blocked = findBlockedSteps(steps);
  const readBoxes = boxes.filter(({ step }) => step === null).slice(0, OUTSIDE_TASKS_READ_MAX);
  const viewport = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => revealCurrentStep(viewport.current), [task.id]);
  return (
    <div ref={viewport} class="chain-graph">
      <svg width={width} height={height} aria-hidden="true">
        <path d={lines.map(toCurve).join('')} />
      </svg>
      <ul aria-label="Steps">
        {boxes.map((box) => (
          <li
            key={box.name}
            class={box.step === null ? 'chain-outside' : undefined}
            style={{ left: `${box.x}px`, top: `${box.y}px` }}
            aria-current={box.step?.id === task.id}
          >
            {box.step === null ? (
              <OutsideTask
                client={client}
                namespace={task.namespace}
                taskKey={box.name}
                pollIntervalMs={readBoxes.includes(box) ? chainPollIntervalMs({ steps }) : null}
              />
            ) : (
              <Step client={client} step={box.step} isBlocked={blocked.has(box.step)} />
            )}
          </li>
        ))}
      </ul>
    </div>
  );
}

function toCurve({ from, to }: ChainLine): string {
  const middleX = (from.x + to.x) / 2;
  return `M${from.x} ${from.y}C${middleX} ${from.y} ${middleX} ${to.y} ${to.x} ${to.y}`;
}

/** Unlike `scrollIntoView`, this does not scroll the page. */
function revealCurrentStep(viewport: HTMLElement | null): void {
  const step = viewport?.querySelector<HTMLElement>('[aria-current="true"]');
  if (!viewport || !step) return;
  const { offsetLeft, offsetTop, offsetWidth, offsetHeight } = step;
  const { clientWidth, clientHeight } = viewport;
  if (offsetLeft + offsetWidth > clientWidth) viewport.scrollLeft = offsetLeft - (clientWidth - offsetWidth) / 2;
  if (offsetTop + offsetHeight > clientHeight) viewport.scrollTop = offsetTop - (clientHeight - offsetHeight) / 2;
}

/** Omits the middle, because long keys often differ only at their end. */
function shorten(name: string): string {
  const characters = [...name];
  if (characters.length <= NAME_LENGTH_MAX) return name;
  return `${characters.slice(0, NAME_LENGTH_MAX / 2 - 1).join('')}…${characters.slice(-NAME_LENGTH_MAX / 2).join('')}`;
}

function StepName({ name, taskId }: { readonly name: string; readonly taskId: string | undefined }) {
  const text = escapeBidiOverrides(shorten(name));
  return (
    <bdi class="chain-name" title={escapeBidiOverrides(name)}>
      {taskId === undefined ? text : <a href={`#/tasks/${taskId}`}>{text}</a>}
    </bdi>
  );
}

function Step({
  client,
  step,
  isBlocked,
}: {
  readonly client: ApiClient;
  readonly step: ChainStep;
  readonly isBlocked: boolean;
}) {
  const { id, after, run, paused } = step;
  const state = renderState(step, isBlocked);
  return (
    <>
      <StepName name={useStepName(client, step)} taskId={id} />
      <span class="chain-state quiet small">
        {run === null ? (
          state
        ) : (
          <a href={runUrl(id, run.run)} title={`Run ${run.run}`}>
            {state}
          </a>
        )}
        {paused ? <StateBadge state="paused" /> : null}
      </span>
      {after.length === 0 ? null : (
        <span class="chain-after quiet small">after {after.map(isolateBidi).join(', ')}</span>
      )}
    </>
  );
}

function renderState({ run, succeeded, due_at, paused }: ChainStep, isBlocked: boolean): ComponentChildren {
  if (isBlocked) return <Badge tone="warn">blocked</Badge>;
  // The badge of a pause needs the rest of the line.
  if (run?.awaits_upstream && !paused) return <Badge tone="idle">waiting for upstream</Badge>;
  if (run !== null) return <StateBadge state={run.state} attempts={0} />;
  if (succeeded) return <StateBadge state="succeeded" />;
  if (due_at === null || paused) return 'no run';
  return (
    <span>
      due <Timestamp at={due_at} />
    </span>
  );
}

interface OutsideTaskProps {
  readonly client: ApiClient;
  readonly namespace: string | null;
  readonly taskKey: string;
  /** Null if the task is not to be read. */
  readonly pollIntervalMs: number | null;
}

function OutsideTask({ client, namespace, taskKey, pollIntervalMs }: OutsideTaskProps) {
  const found = useUpstreamTask(client, namespace, pollIntervalMs === null ? undefined : taskKey, pollIntervalMs ?? 0);
  const task = found === 'missing' ? null : found;
  const isMissing = found === 'missing' || task?.finished_at != null;
  return (
    <>
      <StepName name={taskKey} taskId={task?.id} />
      <span class="chain-state">
        {isMissing ? <Badge tone="bad">missing</Badge> : task && <HealthBadge health={task.health} />}
      </span>
      <span class="chain-after quiet small">outside the chain</span>
    </>
  );
}
