import { formatReceiverUrl } from '../callbacks/receiver.ts';
import type { Task } from '../task.ts';

export const JOB_TYPE_PATTERN = '^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$';
const JOB_TYPE = new RegExp(JOB_TYPE_PATTERN);

interface JobIdentity {
  readonly name?: string | null | undefined;
  readonly callback: { readonly url: string };
}

/**
 * Returns the job type of a task: `JOB` if its name is `APP:JOB`, it calls `xcron://APP/JOB`, and a poll can declare
 * `JOB`. Otherwise returns null.
 */
export function getJobType({ name, callback: { url } }: JobIdentity): string | null {
  const colon = name?.indexOf(':') ?? -1;
  if (name == null || colon < 1) return null;
  const job = name.slice(colon + 1);
  return url === `${formatReceiverUrl(name.slice(0, colon))}/${job}` && JOB_TYPE.test(job) ? job : null;
}

/** A pause only postpones such a task: it runs on resumption, even if its time has passed. */
export const isOneTimeJob = ({ definition }: Task): boolean =>
  definition.schedule.kind === 'once' && getJobType(definition) !== null;
