import { useState } from 'preact/hooks';
import { targetCoversUrl } from '../../tasks/outage.ts';
import { effectiveCallbackUrl, NOT_CONNECTED } from '../../tasks/receiver.ts';
import type { TargetAnswer, TargetsAnswer, TaskAnswer } from '../api/answers.ts';
import type { Client } from '../api/client.ts';
import type { Problem } from '../api/problem.ts';
import { useAnswer } from '../api/use-answer.ts';
import { type LiveEvent, useReloadOn } from '../live/live-events.ts';
import type { Page } from '../page.ts';
import { Button } from '../parts/button.tsx';
import { Instant, useNow } from '../parts/instant.tsx';
import { Notice, ProblemNotice } from '../parts/notice.tsx';
import { counted } from '../parts/numbers.ts';
import { useHasRole } from '../parts/permission.tsx';
import { outageInWords, targetName, titleOfTargets } from './target-words.ts';

const REFRESHED_EVERY_MS = 10_000;
const AT_MOST_EVERY_MS = 2_000;

export interface AwayTargetsKnown {
  /** Those that most runs wait for come first. There are none if the token may not see them. */
  readonly targets: readonly TargetAnswer[];
  readonly isCut: boolean;
  readonly reload: () => void;
}

export function useAwayTargets({ client, events }: Page): AwayTargetsKnown {
  const { value, reload } = useAnswer<TargetsAnswer>(client, 'v1/targets', {}, REFRESHED_EVERY_MS);
  useReloadOn(events, concernsTargets, reload, AT_MOST_EVERY_MS);
  const targets = value?.items.filter(({ state }) => state !== 'up') ?? [];
  // Targets that are up come last. If the list contains one, only such targets were cut off.
  return { targets, isCut: value?.more === true && targets.length === value.items.length, reload };
}

const concernsTargets = ({ kind }: LiveEvent): boolean => kind === 'TargetsChanged' || kind === 'AttemptFailed';

type CallingTask = Pick<TaskAnswer, 'namespace' | 'callback'>;

/** The target that the runs of this task wait for. */
export function awayTargetOf(
  { namespace, callback }: CallingTask,
  { targets }: AwayTargetsKnown,
): TargetAnswer | undefined {
  const url = effectiveCallbackUrl(namespace == null ? { callback } : { namespace, callback });
  return targets.find(({ target }) => targetCoversUrl(target, url));
}

export const isTargetAway = (task: CallingTask, known: AwayTargetsKnown): boolean =>
  awayTargetOf(task, known) !== undefined;

const SHOWN = 5;

/** The targets that do not answer, for the first page. Nothing if there are none. */
export function AwayTargets({ page, known }: { readonly page: Page; readonly known: AwayTargetsKnown }) {
  const { isCut, reload } = known;
  // A program that nobody waits for is not missed.
  const targets = known.targets.filter(({ reason, waiting }) => reason !== NOT_CONNECTED || waiting > 0);
  const [isWhole, setWhole] = useState(false);
  const nowMs = useNow();
  if (targets.length === 0) return null;
  return (
    <section class="card" aria-labelledby="targets">
      <div class="card-head">
        <h2 id="targets">{titleOfTargets(targets, isCut)}</h2>
      </div>
      <ul class="rows" aria-labelledby="targets">
        {targets.slice(0, isWhole ? targets.length : SHOWN).map((target) => (
          <li key={target.target} class="row-target">
            <span class="strong">{targetName(target)}</span>
            <span class="small quiet">{outageInWords(target, nowMs)}</span>
            <span class="number">{counted(target.waiting, 'run waits', 'runs wait')}</span>
            <TryNow client={page.client} target={target} done={reload} />
          </li>
        ))}
      </ul>
      {isWhole || targets.length <= SHOWN ? null : (
        <div class="card-foot">
          <Button onClick={() => setWhole(true)}>Show all {targets.length}</Button>
        </div>
      )}
    </section>
  );
}

/** Says on the page of a task why its runs wait. */
export function TargetAway({
  page,
  target,
  done,
}: {
  readonly page: Page;
  readonly target: TargetAnswer;
  readonly done: () => void;
}) {
  const nowMs = useNow();
  return (
    <Notice kind="warn" title={`${targetName(target)} ${outageInWords(target, nowMs)}`}>
      {target.state === 'down'
        ? 'Runs that wait for it are sent when it responds again.'
        : 'The runs that wait are sent now.'}{' '}
      <TryNow client={page.client} target={target} done={done} />
    </Notice>
  );
}

interface TryNowProps {
  readonly client: Client;
  readonly target: TargetAnswer;
  readonly done: () => void;
}

/** If the target answers, it disappears from the page. Otherwise the time of the last click stays. */
function TryNow({ client, target, done }: TryNowProps) {
  const [triedAt, setTriedAt] = useState<string | null>(null);
  const [problem, setProblem] = useState<Problem | null>(null);
  // Only the program itself can end that.
  const isDeserted = target.reason === NOT_CONNECTED;
  if (!useHasRole('editor') || target.state !== 'down' || isDeserted) return <span />;
  const retry = async (): Promise<void> => {
    const told = await client.send('POST', 'v1/targets/retry', { body: JSON.stringify({ url: target.target }) });
    setProblem(told.ok ? null : told.problem);
    if (told.ok) setTriedAt(new Date().toISOString());
    done();
  };
  return (
    <span class="buttons">
      <span class="small quiet" role="status">
        {triedAt === null ? null : (
          <>
            tried <Instant at={triedAt} />
          </>
        )}
      </span>
      <Button onClick={() => void retry()} label={`Try now: ${targetName(target)}`}>
        Try now
      </Button>
      {problem === null ? null : <ProblemNotice problem={problem} onDismiss={() => setProblem(null)} />}
    </span>
  );
}
