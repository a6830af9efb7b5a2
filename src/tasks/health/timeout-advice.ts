import { shellQuote } from '../../lib/text/shell-quote.ts';
import { getTargetOrigin } from '../callbacks/target-filter.ts';
import { isGatewayTimeout } from '../retries/outage.ts';
import type { CauseKind } from './health-states.ts';

interface ReportedCause {
  readonly kind?: CauseKind | undefined;
  readonly target?: string | null | undefined;
  readonly cause?: string | null | undefined;
}

/**
 * For an incident of requests that time out. Overload and long work look alike, so it covers both. A collapsed route need
 * not be down, because its first requests may have had responses.
 */
export function adviseOnTimeouts({ kind, target, cause }: ReportedCause): string | null {
  if ((kind !== 'target_down' && kind !== 'failed_runs') || !target?.startsWith('http')) return null;
  const isAtProxy = isGatewayTimeout(Number(cause?.replace('HTTP ', '')));
  if (cause !== 'timeout' && !isAtProxy) return null;
  const command = `xcron target set ${shellQuote(getTargetOrigin(target))} --concurrency N`;
  const timeouts = isAtProxy ? "the proxy's timeout and the task's" : "the task's timeout";
  return `If the host is overloaded, limit it to a little more than its number of workers (${command}). If the work is long, raise ${timeouts} (xcron task update ID --timeout 30m).`;
}
