import type { Clock } from '../../clock.ts';
import { REPORT_TOKEN_HEADER } from '../../dispatch/callback-headers.ts';
import { redactSecrets } from '../../dispatch/hiding-secrets.ts';
import { exposedSecretsOf } from '../../dispatch/putting-secrets.ts';
import { NO_SECRETS, type Secrets } from '../../dispatch/secrets.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import { classifyReport, type JobReport } from '../../tasks/job.ts';
import { JOB_MESSAGE_CHARS_MAX } from '../../tasks/limits.ts';
import type { TaskId } from '../../tasks/task.ts';
import type { ReportOutcome, UnavailableReason } from '../api.ts';
import { readJobToken } from '../job-tokens.ts';
import { RETRY_AFTER_MS, SUBMIT_DEADLINE_MS } from '../limits.ts';
import type { Reporting } from '../sending/reporting.ts';
import type { Reads } from './reads.ts';

/**
 * Takes reports of targets, on any node. The leader decides what follows, as for the answer to a callback. A report can
 * be repeated: what was reported before is found in the state.
 */
interface JobReportsOptions {
  readonly reads: Reads;
  readonly reporting: Reporting;
  readonly clock: Clock;
  readonly projection: Pick<Projection, 'readTask'>;
  readonly secrets?: Secrets | undefined;
  /** The secret that signs the callbacks of tasks without a `signature`. */
  readonly signature?: string | null;
  readonly meta: () => StateMeta;
  readonly closed: () => UnavailableReason | null;
}

/** No task has this id. A read of it brings the node up to date. */
const NO_TASK = '1' as TaskId;
const AGAIN_MS = 50;

const unavailable = (reason: UnavailableReason): ReportOutcome => ({
  outcome: 'unavailable',
  reason,
  retryAfterMs: RETRY_AFTER_MS,
});

export class JobReports {
  readonly #options: JobReportsOptions;

  constructor(options: JobReportsOptions) {
    this.#options = options;
  }

  async take(executionId: string, token: string, report: Omit<JobReport, 'kind'>): Promise<ReportOutcome> {
    const { reads, reporting, clock, closed, meta } = this.#options;
    const untilMs = clock.monotonicMs() + SUBMIT_DEADLINE_MS;
    // A node that was just started may not know the key yet. A read brings it up to date.
    const brought = meta().reportKey === undefined ? await reads.task(NO_TASK) : null;
    const place = readJobToken(meta().reportKey, executionId, token);
    if (place === null) return brought?.ok === false ? unavailable(brought.reason) : { outcome: 'forged' };
    const { taskId, run, attempt } = place;
    for (let [tries, isTaken] = [0, true]; ; tries += 1) {
      // Mostly, the first report is taken, and the state says so at once.
      if (!isTaken || tries > 1) await new Promise<void>((resolve) => clock.setTimer(AGAIN_MS, resolve));
      const why = closed();
      if (why !== null) return unavailable(why);
      const read = await reads.execution(taskId, run);
      if (!read.ok) return { outcome: 'unavailable', reason: read.reason, retryAfterMs: read.retryAfterMs };
      const execution = read.value?.executionId === executionId ? read.value : undefined;
      const judged = classifyReport(execution, attempt, report.status);
      if (typeof judged === 'object') return { outcome: 'late', message: judged.late };
      if (judged === 'known' && execution !== undefined) return { outcome: 'taken', execution };
      const message = report.message === null ? null : await this.#withoutSecrets(report.message, taskId, token);
      isTaken = await reporting.report({ taskId, run, attempt, outcome: { kind: 'job', ...report, message } });
      if (isTaken && report.status === 'running' && execution !== undefined) {
        // Progress may be written a little later, together with the next report.
        const now = await reads.execution(taskId, run);
        return { outcome: 'taken', execution: (now.ok ? now.value : undefined) ?? execution };
      }
      if (clock.monotonicMs() >= untilMs) return { outcome: 'unknown', taskId };
    }
  }

  /** People report whole requests when something fails, and those have the token and other secrets in their headers. */
  async #withoutSecrets(message: string, taskId: TaskId, token: string): Promise<string> {
    const { projection, secrets = NO_SECRETS, signature } = this.#options;
    const definition = (await projection.readTask(taskId))?.definition;
    const { url = '', headers = {} } = definition?.callback ?? {};
    const revealed = exposedSecretsOf(
      { url, headers, signature: definition?.signature ?? signature ?? undefined },
      secrets,
    );
    const hidden = redactSecrets(message, revealed.set(REPORT_TOKEN_HEADER, [token]));
    // The name of a secret can be longer than the secret. A cut may go through a pair of surrogates.
    return hidden === message ? message : hidden.slice(0, JOB_MESSAGE_CHARS_MAX).toWellFormed();
  }
}
