import { ok } from '../../../lib/base/result.ts';
import type { SchedulerNode } from '../../../node/api.ts';
import type { OpaqueReader } from '../../../node/service/reads/dispatcher.ts';
import type { TaskFilter } from '../../../store/state/task-filter.ts';
import { maskValues } from '../../../tasks/callbacks/redact-secrets.ts';
import type { TaskChanges } from '../../../tasks/decide/command.ts';
import type { Execution } from '../../../tasks/execution.ts';
import { MASK, maskCallback, mayBeNodeAlert } from '../../../tasks/notifications/node-alert.ts';
import { NOTIFICATION_TAG } from '../../../tasks/notifications/notification-tag.ts';
import { listPossibleCredentials } from '../../../tasks/notifications/possible-credentials.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { type ApiError, apiError } from '../responses/api-error.ts';

/** A shorter word in a path is unlikely to be a credential. */
const CREDENTIAL_CHARS_MIN = 8;
/** The members in which reads return tasks and runs. */
const NESTED_MEMBERS = ['rows', 'runs', 'task', 'execution'];

/**
 * Wraps a node for the callers below the operator's role, so that no route has to mask the node's own alert URLs
 * itself. Such a URL is a credential that these callers were never given.
 */
export function maskAlertUrls(node: SchedulerNode): SchedulerNode {
  const read: OpaqueReader['read'] = async (name, params, options) => {
    const { filter } = (params ?? {}) as { readonly filter?: TaskFilter };
    // A search for ever longer texts would spell out the URL.
    const narrowed = filter?.search && { ...(params as object), filter: { ...filter, hiddenUrlTag: NOTIFICATION_TAG } };
    const outcome = await (node as OpaqueReader).read(name, narrowed || params, options);
    return outcome.ok ? ok(await maskResult(outcome.value, node)) : outcome;
  };
  const submit: SchedulerNode['submit'] = async (command, context) => {
    const outcome = await node.submit(command, context);
    return outcome.outcome === 'committed' ? { ...outcome, task: maskTask(outcome.task) } : outcome;
  };
  return new Proxy(node, {
    get(target, name: keyof SchedulerNode) {
      if (name === 'read') return read;
      if (name === 'submit') return submit;
      const member = target[name];
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}

/** Any other change could store the mask, or reveal the URL: a further tag would, as would an `on_failure`. */
export function checkMaskedChange({ definition }: TaskSummary, { callback, ...rest }: TaskChanges): ApiError | null {
  if (!mayBeNodeAlert(definition) || !definition.callback.url.endsWith(MASK)) return null;
  if (callback?.url.endsWith(MASK) === false && Object.keys(rest).length === 0) return null;
  return apiError('forbidden', 'the URL of this notification is masked: send only a new URL, or use the role operator');
}

async function maskResult(value: unknown, node: SchedulerNode): Promise<unknown> {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return Promise.all(value.map((item) => maskResult(item, node)));
  if ('definition' in value) return maskTask(value as TaskSummary);
  if ('executionId' in value && 'attempts' in value) return maskRun(value as Execution, node);
  let masked = value as { readonly task?: TaskSummary; readonly [member: string]: unknown };
  if (masked.task !== undefined && !mayBeNodeAlert(masked.task.definition)) return value;
  for (const member of NESTED_MEMBERS)
    if (member in masked) masked = { ...masked, [member]: await maskResult(masked[member], node) };
  return masked;
}

function maskTask<T extends TaskSummary>(task: T): T {
  const { definition } = task;
  if (!mayBeNodeAlert(definition)) return task;
  const records = task.records.map(({ sent, ...record }) =>
    sent ? { ...record, sent: { ...sent, callback: sent.callback && maskCallback(sent.callback) } } : record,
  );
  return { ...task, records, definition: { ...definition, callback: maskCallback(definition.callback) } };
}

/** An error page or a redirect can repeat the URL. */
async function maskRun(run: Execution, node: SchedulerNode): Promise<Execution> {
  if (run.attempts.every(({ excerpt }) => excerpt === null)) return run;
  const read = await node.read('taskSummary', run.taskId, { consistency: 'stale' });
  const task = read.ok ? read.value : undefined;
  if (task !== undefined && !mayBeNodeAlert(task.definition)) return run;
  const segments = URL.parse(task?.definition.callback.url ?? '')?.pathname.split(/[/,]/) ?? [];
  const hidden = segments.filter(({ length }) => length >= CREDENTIAL_CHARS_MIN);
  if (task !== undefined) hidden.push(...listPossibleCredentials(task));
  const attempts = run.attempts.map((attempt) => {
    // An earlier version of the task may have had another URL.
    const text = attempt.version === task?.version ? attempt.excerpt : null;
    return { ...attempt, excerpt: text && maskValues(text, hidden) };
  });
  return { ...run, attempts };
}
