import { toQueryString } from '../../lib/text/query-string.ts';
import type { ApiClient } from './api-client.ts';
import type { ReceivedFrom } from './received.ts';
import { formatCells } from './show-response.ts';
import { qualifyName } from './task-responses.ts';

const COUNTS = ['queued', 'running', 'scheduled', 'failed'] as const;
const HEADERS = ['JOB', 'STATE', ...COUNTS.map((name) => name.toUpperCase()), 'WORKERS', 'OLDEST QUEUED'];

export const fetchJobTypes = (client: ApiClient, app: string | undefined) =>
  client.send({
    route: 'listJobTypes',
    method: 'GET',
    path: `/v1/job-types${toQueryString({ app })}`,
    expectedField: 'items',
  });

export function formatJobTypes(
  { items = [] }: ReceivedFrom<'listJobTypes'>,
  selectedNamespace: string | null,
  width?: number,
): readonly string[] {
  const rows = items.map(({ app = '', job = '', namespace, paused, counts, workers, oldest_queued_at }) => [
    qualifyName(`${app}:${job}`, namespace, selectedNamespace),
    paused ? 'paused' : 'active',
    ...COUNTS.map((name) => counts?.[name]),
    workers,
    oldest_queued_at ?? '-',
  ]);
  return formatCells(HEADERS, rows, width, ['OLDEST QUEUED']);
}
