import { parseTargetKeys } from '../retries/outage.ts';
import { isReceiverUrl, resolveCallbackUrl } from './receiver.ts';

/** Whether `target` is the origin of a resolved callback URL, its route, or a path prefix of it. */
export function targetMatchesUrl(target: string, url: string): boolean {
  if (!URL.canParse(url)) return false;
  const { path, location } = parseTargetKeys(url);
  return path === target || `${location}/`.startsWith(`${target}/`);
}

/** Whether a task calls the target. The name of a worker in a namespace is `xcron://NAME.NAMESPACE`. */
export const matchesTarget = (target: string, definition: Parameters<typeof resolveCallbackUrl>[0]): boolean =>
  targetMatchesUrl(target, resolveCallbackUrl(definition));

/** Returns the origin or worker to which a target belongs. The target may be a route or a URL prefix. */
export const getTargetOrigin = (target: string): string => target.split('/', 3).join('/');

/** Returns the namespace of `xcron://NAME.NAMESPACE`, or null for any other target. */
export const getWorkerNamespace = (target: string): string | null =>
  /^xcron:\/\/[^./]+\.([^/]+)/.exec(target)?.[1] ?? null;

/** Formats a worker as `NAMESPACE/NAME`, like a task. An origin keeps its scheme unless it is HTTPS. */
export function formatTarget(target: string): string {
  if (!isReceiverUrl(target)) return target.replace(/^https:\/\//, '');
  const namespace = getWorkerNamespace(target);
  const name = target.slice('xcron://'.length);
  return namespace === null ? name : `${namespace}/${name.replace(`.${namespace}`, '')}`;
}
