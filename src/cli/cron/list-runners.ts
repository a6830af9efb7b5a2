import { ok, type Result, refused } from '../../base/result.ts';
import type { ApiClient } from '../client/api-client.ts';
import { toQueryString } from '../client/task-requests.ts';
import { getJsonField, getStringField, readPage } from '../client/task-responses.ts';

/** The `sdk` of a runner in the list of workers. The version is the fingerprint of its crontab, unless it is stopping. */
export const PRODUCT = 'xcron-cron';

interface ListedRunner {
  readonly host: string;
  readonly pid: unknown;
  readonly fingerprint: string;
}

/** Lists the connected runners of an app that are not stopping, including this one. */
export async function listRunners(
  api: ApiClient,
  app: string,
): Promise<Result<{ readonly runners: readonly ListedRunner[]; readonly isTruncated: boolean }, string>> {
  const response = await api.send({ method: 'GET', path: `/v1/workers${toQueryString({ app })}` });
  if (!response.ok) return refused(response.message);
  const runners = readPage(response.json).items.flatMap((worker) => {
    const [product, fingerprint] = getStringField(worker, 'sdk').split('/');
    const isOurs = product === PRODUCT && getJsonField(worker, 'namespace') === api.namespace;
    if (!isOurs || getJsonField(worker, 'connected') !== true || fingerprint === undefined) return [];
    return [{ host: getStringField(worker, 'host'), pid: getJsonField(worker, 'pid'), fingerprint }];
  });
  return ok({ runners, isTruncated: getJsonField(response.json, 'truncated') === true });
}
