import { ok, type Result, refused } from '../../lib/base/result.ts';
import { toQueryString } from '../../lib/text/query-string.ts';
import type { ApiClient } from '../client/api-client.ts';

/** The `sdk` of a runner in the list of workers. The version is the fingerprint of its crontab, unless it is stopping. */
export const PRODUCT = 'xcron-cron';

interface ListedRunner {
  readonly host: string;
  readonly pid: number | null;
  readonly fingerprint: string;
}

/** Lists the connected runners of an app that are not stopping, including this one. */
export async function listRunners(
  api: ApiClient,
  app: string,
): Promise<Result<{ readonly runners: readonly ListedRunner[]; readonly isTruncated: boolean }, string>> {
  const response = await api.send({
    route: 'listWorkers',
    method: 'GET',
    path: `/v1/workers${toQueryString({ app })}`,
  });
  if (!response.ok) return refused(response.message);
  const { items = [], truncated = false } = response.json;
  const runners = items.flatMap(({ sdk, namespace, connected, host, pid = null }) => {
    const [product, fingerprint] = (sdk ?? '').split('/');
    const isOurs = product === PRODUCT && namespace === api.namespace;
    return isOurs && connected && fingerprint !== undefined ? [{ host: host ?? '', pid, fingerprint }] : [];
  });
  return ok({ runners, isTruncated: truncated });
}
