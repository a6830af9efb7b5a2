import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { RequestProblem } from '../../api/problem.ts';
import { Alert, ProblemAlert } from '../../components/alert.tsx';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { escapeBidiOverrides } from '../../components/names.ts';
import { pluralize } from '../../components/numbers.ts';
import { AdviceWarnings, formatSentence } from '../write-warnings.tsx';
import { type ChainPlan, type ChainRequest, planChainRequest, sendChainRequest } from './chain-requests.ts';
import { type StepIdentity, useStepName } from './use-step-name.ts';

const EXPLANATIONS: Readonly<Partial<Record<ChainRequest['kind'], string>>> = {
  trial: 'Each step runs once, after its upstream steps have succeeded. The scheduled runs still take place.',
  repair: 'Runs that have failed or were missed are sent, and waiting runs continue. No success is repeated.',
  again: 'The run was stopped, or its outcome is unknown. Only that task is sent again, and waiting runs continue.',
};

interface ChainDialogProps {
  readonly client: ApiClient;
  readonly request: ChainRequest;
  /** Receives the warnings of the response. */
  readonly onStarted: (warnings: readonly string[]) => void;
  readonly onClose: () => void;
}

/** Shows what a request would start and leave out, or why it is refused, before the user confirms it. */
export function ChainDialog({ client, request, onStarted, onClose }: ChainDialogProps) {
  const [plan, setPlan] = useState<ChainPlan | 'checking' | null>('checking');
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
  const mayStart = problem === null && plan !== 'checking' && plan?.steps.length !== 0;
  return (
    <Dialog title={request.question ?? request.label} onClose={onClose}>
      {problem !== null ? (
        <ProblemAlert problem={{ ...problem, detail: problem.detail && formatSentence(problem.detail) }} />
      ) : plan === 'checking' ? (
        <p class="quiet">Checking the steps …</p>
      ) : (
        <>
          {request.caution === null ? null : <Alert kind="warn" title={formatSentence(request.caution)} />}
          {request.resume ? <p>The task that this starts is paused, so it is resumed first.</p> : null}
          {plan === null ? null : <Plan client={client} plan={plan} />}
          <p class="quiet">{EXPLANATIONS[request.kind]}</p>
        </>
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

const StepName = ({ client, step }: { readonly client: ApiClient; readonly step: StepIdentity }) => (
  <bdi class="strong">{escapeBidiOverrides(useStepName(client, step))}</bdi>
);

function Plan({ client, plan }: { readonly client: ApiClient; readonly plan: ChainPlan }) {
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
                <StepName client={client} step={step} />
                {step.runs > 1 ? ` (${pluralize(step.runs, 'run', 'runs')})` : null}
              </li>
            ))}
          </ul>
        </div>
      )}
      {leftOut.length === 0 ? null : (
        <Alert kind="warn" title="Left out">
          <ul aria-label="Steps that are left out">
            {leftOut.map((step) => (
              <li key={`${step.id} ${step.reason}`}>
                <StepName client={client} step={step} /> {escapeBidiOverrides(step.reason)}
              </li>
            ))}
          </ul>
          {leftOut.some(({ reason }) => /^is .*paused/.test(reason)) ? (
            <p>Resume each paused step to let it run.</p>
          ) : null}
        </Alert>
      )}
      <AdviceWarnings warnings={warnings} />
    </>
  );
}
