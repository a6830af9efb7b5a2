import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { RequestProblem } from '../../api/problem.ts';
import { Alert, ProblemAlert } from '../../components/alert.tsx';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { escapeBidiOverrides } from '../../components/names.ts';
import { pluralize } from '../../components/numbers.ts';
import { formatDateTimeWithZone } from '../../components/relative-time.ts';
import { formatSentence } from '../write-warnings.tsx';
import { type ChainPlan, type ChainRequest, planChainRequest, sendChainRequest } from './chain-requests.ts';

const EXPLANATIONS: Readonly<Record<ChainRequest['kind'], string>> = {
  trial: 'Each step runs once, after its upstream steps have succeeded. The scheduled runs still take place.',
  repair: 'Waiting steps continue by themselves. Steps that have succeeded do not run again.',
};

interface ChainDialogProps {
  readonly client: ApiClient;
  readonly request: ChainRequest;
  /** Receives the warnings of the response. */
  readonly onStarted: (warnings: readonly string[]) => void;
  readonly onClose: () => void;
}

/** Shows what a trial or a repair would start and leave out, or why it is refused, before the user confirms it. */
export function ChainDialog({ client, request, onStarted, onClose }: ChainDialogProps) {
  const [plan, setPlan] = useState<ChainPlan | null>(null);
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const [isBusy, setBusy] = useState(false);
  useEffect(() => {
    void planChainRequest(client, request).then((result) =>
      result.ok ? setPlan(result.value) : setProblem(result.problem),
    );
  }, [client, request]);
  const start = async (): Promise<void> => {
    setBusy(true);
    const result = await sendChainRequest(client, request);
    if (result.ok) onStarted(result.value.warnings ?? []);
    else setProblem(result.problem);
  };
  const mayStart = problem === null && plan !== null && plan.steps.length > 0;
  return (
    <Dialog title={formatTitle(request)} onClose={onClose}>
      {problem !== null ? (
        <Refusal request={request} problem={problem} />
      ) : plan === null ? (
        <p class="quiet">Checking the steps …</p>
      ) : (
        <Plan plan={plan} explanation={EXPLANATIONS[request.kind]} />
      )}
      <div class="buttons">
        <Button onClick={onClose}>Go back</Button>
        {mayStart ? (
          <Button kind="main" disabled={isBusy} onClick={() => void start()}>
            Start
          </Button>
        ) : null}
      </div>
    </Dialog>
  );
}

const formatTitle = (request: ChainRequest): string =>
  request.kind === 'trial'
    ? `${request.label}?`
    : `Repair the chain for ${formatDateTimeWithZone(Date.parse(request.time.at))}?`;

const StepKey = ({ step }: { readonly step: { readonly id: string; readonly key: string | null } }) => (
  <bdi class="strong">{escapeBidiOverrides(step.key ?? step.id)}</bdi>
);

function Plan({ plan, explanation }: { readonly plan: ChainPlan; readonly explanation: string }) {
  const { steps, leftOut, warnings } = plan;
  return (
    <>
      {steps.length === 0 ? (
        <p>There is no run to start.</p>
      ) : (
        <div class="stack-small">
          <p>This starts {pluralize(steps.length, 'step', 'steps')}:</p>
          <ul class="chain-plan" aria-label="Steps to start">
            {steps.map((step) => (
              <li key={step.id}>
                <StepKey step={step} />
                {step.runs > 1 ? ` (${pluralize(step.runs, 'run', 'runs')})` : null}
              </li>
            ))}
          </ul>
        </div>
      )}
      {leftOut.length === 0 ? null : (
        <Alert kind="warn" title="Left out">
          <ul class="chain-left-out" aria-label="Steps that are left out">
            {leftOut.map((step) => (
              <li key={`${step.id} ${step.reason}`}>
                <StepKey step={step} /> {escapeBidiOverrides(step.reason)}
              </li>
            ))}
          </ul>
          {leftOut.some(({ reason }) => /^is .*paused/.test(reason)) ? (
            <p>Resume each paused step to let it run.</p>
          ) : null}
        </Alert>
      )}
      {warnings.map((warning) => (
        <Alert key={warning} kind="warn" title={formatSentence(warning)} />
      ))}
      <p class="quiet">{explanation}</p>
    </>
  );
}

/** A repair is sent to the first step, so "the task" in its refusal may not be the task of the page. */
function Refusal({ request, problem }: { readonly request: ChainRequest; readonly problem: RequestProblem }) {
  const detail = problem.detail && formatSentence(problem.detail);
  return (
    <>
      {request.kind === 'repair' ? (
        <p>
          The repair begins at{' '}
          <a href={`#/tasks/${request.first.id}`}>
            <StepKey step={request.first} />
          </a>
          .
        </p>
      ) : null}
      <ProblemAlert problem={{ ...problem, detail }} />
    </>
  );
}
