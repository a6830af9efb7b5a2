import { Workflow } from 'lucide-preact';
import type { ApiClient } from '../../api/client.ts';
import type { ChainTime, Task } from '../../api/responses.ts';
import { Button } from '../../components/button.tsx';
import { pluralize } from '../../components/numbers.ts';
import { Panel } from '../../components/panel.tsx';
import { useHasRole } from '../../components/permission.tsx';
import { formatDateTime } from '../../components/relative-time.ts';
import { AdviceWarnings } from '../write-warnings.tsx';
import { ChainGraph } from './chain-graph.tsx';
import { type ChainRequest, toAdvisedRequest, toTrialRequest } from './chain-requests.ts';
import type { ChainState } from './use-chain.ts';

interface ChainPanelProps {
  readonly client: ApiClient;
  readonly task: Task;
  readonly chain: ChainState;
  /** Opens the dialog that confirms the request. */
  readonly onPropose: (request: ChainRequest) => void;
}

/** Shows the chain of a task for one time, and offers to run or repair it. Renders nothing if the task has no links. */
export function ChainPanel({ client, task, chain, onPropose }: ChainPanelProps) {
  const isEditor = useHasRole('editor');
  if (chain.shown === null) return null;
  const { time, times, steps, truncated } = chain.shown;
  if (steps.every(({ after }) => after.length === 0)) return null;
  // The page's header has the advice for the latest time.
  const selected = chain.shown === chain.latest ? null : chain.shown;
  const advised = isEditor ? toAdvisedRequest(selected, task) : null;
  const hasLaterSteps = steps.some(({ after }) => task.key !== null && after.includes(task.key));
  const trial = isEditor && task.state === 'scheduled' && hasLaterSteps ? toTrialRequest(task) : null;
  return (
    <Panel
      title="Chain"
      icon={Workflow}
      note={`${truncated ? 'the first ' : ''}${pluralize(steps.length, 'step', 'steps')}`}
      actions={
        <>
          {time === null ? null : <TimeSelector shown={time} times={times} at={chain.at} onSelect={chain.select} />}
          {advised === null ? null : <Button onClick={() => onPropose(advised)}>{advised.label}</Button>}
          {trial === null ? null : <Button onClick={() => onPropose(trial)}>{trial.label}</Button>}
        </>
      }
      isPadded
    >
      <div class="stack">
        <AdviceWarnings warnings={selected?.warnings} />
        <ChainGraph client={client} task={task} steps={steps} />
      </div>
    </Panel>
  );
}

interface TimeSelectorProps {
  readonly shown: ChainTime;
  readonly times: readonly ChainTime[];
  readonly at: string | null;
  readonly onSelect: (at: string) => void;
}

function TimeSelector({ shown, times, at, onSelect }: TimeSelectorProps) {
  // Newer runs can push the selected time out of the recent ones.
  const options = times.some((time) => time.at === shown.at) ? times : [...times, shown];
  return (
    <label class="chain-time">
      <span class="quiet small">Time</span>
      <select class="input" value={at ?? shown.at} onChange={(event) => onSelect(event.currentTarget.value)}>
        {options.map((time) => (
          <option key={time.at} value={time.at}>
            {`${formatDateTime(Date.parse(time.at))}${time.manual ? ' (trial)' : ''}`}
          </option>
        ))}
      </select>
    </label>
  );
}
