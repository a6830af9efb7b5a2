import { parseTargetKeys } from './outage.ts';
import { resolveCallbackUrl } from './receiver.ts';

/** Whether `target` is the origin of a resolved callback URL, its route, or a path prefix of it. */
export function targetMatchesUrl(target: string, url: string): boolean {
  if (!URL.canParse(url)) return false;
  const { path, location } = parseTargetKeys(url);
  return path === target || `${location}/`.startsWith(`${target}/`);
}

/** Whether a task calls the target. The name of a worker in a namespace is `xcron://NAME.NAMESPACE`. */
export const matchesTarget = (target: string, definition: Parameters<typeof resolveCallbackUrl>[0]): boolean =>
  targetMatchesUrl(target, resolveCallbackUrl(definition));
