import { formatReceiverUrl } from '../callbacks/receiver.ts';
import type { Task } from '../task.ts';

interface JobIdentity {
  readonly name?: string | null | undefined;
  readonly callback: { readonly url: string };
}

/** Returns the job type of a task: `JOB` if its name is `APP:JOB` and it calls `xcron://APP/JOB`, and otherwise null. */
export function getJobType({ name, callback: { url } }: JobIdentity): string | null {
  const colon = name?.indexOf(':') ?? -1;
  if (name == null || colon < 1) return null;
  const job = name.slice(colon + 1);
  return url === `${formatReceiverUrl(name.slice(0, colon))}/${job}` ? job : null;
}

/** A pause only postpones such a task: it runs on resumption, even if its time has passed. */
export const isOneTimeJob = ({ definition }: Task): boolean =>
  definition.schedule.kind === 'once' && getJobType(definition) !== null;
