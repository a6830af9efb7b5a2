import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { countSchedules, type Targets } from './installation.ts';

/** What users call, apart from creating tasks and running jobs, which have their own benchmarks. */

export type Operation =
  | {
      readonly kind: 'request';
      readonly path: string;
      readonly body?: object;
      /** The tags to which the caller's token is restricted. */
      readonly tags?: readonly string[];
    }
  | { readonly kind: 'command'; readonly args: string };

const get = (path: string): Operation => ({ kind: 'request', path });
const post = (path: string, body: object): Operation => ({ kind: 'request', path, body });
const command = (args: string): Operation => ({ kind: 'command', args });
const TEAM = '/v1/namespaces/team3';

/** Writes the files that the commands read into `folder`. The operations that change the state come last. */
export function listOperations({ working, rare }: Targets, size: number, folder: string): readonly Operation[] {
  const lines = Array.from({ length: countSchedules(size) / 10 }, (_, at) => at);
  writeFileSync(join(folder, 'crontab'), lines.map((at) => `${at % 60} 4 1 1 * /bin/job-${at}\n`).join(''));
  const tasks = lines.map((at) => ({
    key: `applied-${at}`,
    schedule: '@manual',
    callback: { url: `${working}/work` },
  }));
  writeFileSync(join(folder, 'tasks.json'), JSON.stringify({ tasks }));
  const schedules = { filter: { recurring: true } };
  return [
    get('/openapi.json'),
    get('/v1/executions'),
    get('/v1/executions?namespace=team3'),
    get('/v1/executions?namespace=team0'),
    get('/v1/executions?tag=group3'),
    { kind: 'request', path: '/v1/executions', tags: ['group3', 'group4'] },
    get(`/v1/executions?target=${rare}`),
    get('/v1/executions?target=xcron://orders.team0'),
    get('/v1/executions?name=task-77'),
    get('/v1/executions?state=failed'),
    get(`${TEAM}/executions?state=failed`),
    get('/v1/tasks?order=newest'),
    get('/v1/tasks?recurring=true&runs=10'),
    get(`${TEAM}/tasks?runs=10`),
    { kind: 'request', path: '/v1/tasks?order=newest', tags: ['group3', 'group4'] },
    get('/v1/tasks?health=failing&recurring=true'),
    get('/v1/tasks?name=task-77'),
    get('/v1/tasks?search=missing'),
    get(`/v1/tasks?order=newest&target=${rare}`),
    get('/v1/tasks?payload=1777'),
    get('/v1/jobs?state=failed'),
    get('/v1/job-types'),
    get('/v1/dead-letters'),
    get(`${TEAM}/dead-letters`),
    get('/v1/dead-letters/groups'),
    get(`${TEAM}/dead-letters/groups`),
    get('/v1/missed'),
    get('/v1/health'),
    get(`/v1/health?namespace=team3`),
    get('/v1/schedule/upcoming'),
    get(`/v1/schedule/upcoming?namespace=team3`),
    get('/v1/schedule/forecast'),
    get('/v1/stats'),
    get('/v1/targets/stats'),
    get('/v1/namespaces'),
    get('/v1/limits'),
    get('/v1/cluster'),
    get('/metrics'),
    get(`${TEAM}/tasks/key:task-1/chain`),
    get(`${TEAM}/tasks/key:task-7/executions`),
    post(`${TEAM}/tasks/key:task-0/backfill`, {
      from: '2020-01-01T00:00:00Z',
      to: '2020-03-01T00:00:00Z',
      chain: true,
      dry_run: true,
    }),
    post('/v1/dead-letters/retry', { filter: { tag: 'group3' }, dry_run: true }),
    ...[
      'status',
      'task list',
      'task list --tag group3',
      'task show key:task-7 --namespace team3',
      'task history key:task-7 --namespace team3',
      'task chain key:task-1 --namespace team3',
      'task missed',
      'job list',
      'target list',
      'report',
      'report --since 1h',
      'report --since 1h --csv --namespace team0',
      'report --tag group3 --days',
      'export',
      `task import ${join(folder, 'crontab')} --url ${working}/work --dry-run`,
      `apply ${join(folder, 'tasks.json')} --set bench --prune --dry-run`,
    ].map(command),
    post('/v1/tasks/bulk/cancel', { ...schedules, dry_run: true }),
    post('/v1/tasks/bulk/pause', schedules),
    post('/v1/tasks/bulk/resume', schedules),
  ];
}
