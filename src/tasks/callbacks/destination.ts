import { memoizeLast } from '../../lib/base/memoize-last.ts';
import { getEndpointJob, getJobType, type JobType, type NamespacedJob } from '../jobs/job-type.ts';
import { MAIL_TARGET } from './mail-url.ts';
import { formatReceiverUrl, parseReceiverName, resolveCallbackUrl } from './receiver.ts';

/**
 * Where the runs of a task go. It is derived from the definition, and never stored. An `app` is the name under which
 * workers connect, qualified with the namespace.
 */
export type Destination =
  | { readonly kind: 'http'; readonly target: string; readonly app: null; readonly job: JobType | null }
  | { readonly kind: 'worker'; readonly target: string; readonly app: string; readonly job: JobType | null };

/** Tasks are often looked up many times in a row, and the versions of a task share their definition. */
export const destinationOf = memoizeLast((task: NamespacedJob): Destination => {
  const { target, app } = resolveTarget(resolveCallbackUrl(task));
  if (app === null) return { kind: 'http', target, app, job: task.jobType === undefined ? null : getEndpointJob(task) };
  const name = getJobType(task);
  return { kind: 'worker', target, app, job: name === null ? null : { app, name } };
});

/** Returns the task's target, or null if its URL is malformed, which that of a stored task can be. */
export const originOf = (task: NamespacedJob): string | null =>
  URL.canParse(task.callback.url) ? destinationOf(task).target : null;

/** Returns the URL that identifies a job's type in counts: the one that a worker's job calls. Null if it is no job. */
export function jobTypeUrlOf(task: NamespacedJob): string | null {
  const { kind, job } = destinationOf(task);
  if (job === null) return null;
  return kind === 'worker' ? resolveCallbackUrl(task) : `${formatReceiverUrl(job.app)}/${job.name}`;
}

interface ResolvedTarget {
  /** The origin, or `xcron://APP`. */
  readonly target: string;
  readonly app: string | null;
}

const TARGETS_CACHED_MAX = 10_000;
/** By the text before the path. Many tasks call few targets, and parsing a URL takes 2 µs. */
const targets = new Map<string, ResolvedTarget>();
/** Tasks that are due together often call the same target. */
let last: { readonly prefix: string; readonly resolved: ResolvedTarget } | null = null;

function resolveTarget(url: string): ResolvedTarget {
  if (last !== null && url.startsWith(last.prefix)) return last.resolved;
  // An unusual form like `http:///host` is parsed as a complete URL, as it is when the request is sent.
  const [authority] = /^[^/]*\/\/[^/?#\\]+/.exec(url) ?? [];
  const text = authority ?? url;
  let resolved = targets.get(text);
  if (resolved === undefined) {
    const app = parseReceiverName(text);
    // The WHATWG URL parser returns an origin only for standard schemes.
    resolved = { target: app === null && text !== MAIL_TARGET ? (URL.parse(text)?.origin ?? text) : text, app };
    if (targets.size === TARGETS_CACHED_MAX) targets.clear();
    targets.set(text, resolved);
  }
  if (authority !== undefined) last = { prefix: `${text}/`, resolved };
  return resolved;
}
