import type { ErrorCatalogueEntry } from './operation-errors.ts';

/** The error catalogue entries for conflicts with the state of a task. */
export const TASK_ERRORS = {
  task_not_found: {
    number: 1006,
    status: 404,
    title: 'The task does not exist',
    meaning:
      'No task has this id: it never existed, or it finished and was deleted after its retention time. queryTask no longer finds a deleted task at all.',
    remedy: 'Search for it with `GET /v1/tasks`.',
  },
  execution_not_found: {
    number: 1006,
    status: 404,
    title: 'The run does not exist',
    meaning: 'The task has no run with this number, or the run was already deleted.',
    remedy: 'List the runs with `GET /v1/tasks/{task_id}/executions`.',
  },
  run_not_failed: {
    number: 1007,
    status: 409,
    title: 'The run has not permanently failed',
    meaning: 'Only a run that has used all of its attempts can be retried, and only while it is retained.',
    remedy:
      'Check it with `GET /v1/tasks/{task_id}/executions/{run}`. `POST /v1/tasks/{task_id}/run` starts a new run.',
  },
  tags_refused: {
    number: 1036,
    status: 403,
    title: 'The task needs one of the tags of your token',
    meaning:
      'Your token is scoped to tasks with certain tags. The change would remove the last of these tags from the task.',
    remedy: 'Keep one of the tags that the detail names.',
  },
  namespace_refused: {
    number: 1036,
    status: 403,
    title: 'Your token belongs to a namespace',
    meaning: 'Your token is scoped to one namespace, and the request path does not include that namespace.',
    remedy: 'Send the request to the path that the detail names.',
  },
  run_not_next: {
    number: 1007,
    status: 409,
    title: 'This is not the next run',
    meaning:
      'Only the next run of a task can be skipped. The requested run has already started, or another run is due before it.',
    remedy: 'Read `next_at` of the task. To exclude entire days, use `except`.',
  },
  notification_url_missing: {
    number: 1007,
    status: 409,
    title: 'No notification URL is configured',
    meaning: 'A test notification was requested for a URL that the task or the node does not have.',
    remedy: 'Configure the URL, or send the URL to test as `url`.',
  },
  report_token_refused: {
    number: 1035,
    status: 401,
    title: 'The token does not belong to this run',
    meaning: 'A report needs the token that came with the callback. It is valid for one attempt of one run.',
    remedy: 'Send `authorization: Bearer TOKEN` with the value of the header `xcron-report-token` of the callback.',
  },
  report_late: {
    number: 1007,
    status: 409,
    title: 'The report arrived too late',
    meaning:
      'The attempt has ended: the run finished or was cancelled, or another attempt started because the report deadline was missed. Nothing was changed.',
    remedy: 'Stop the work. If deadlines are missed, report progress more often or give the task a longer `deadline`.',
  },
  limit_unknown: {
    number: 1007,
    status: 422,
    title: 'The limit does not exist',
    meaning: 'The task references a limit that is not defined in the cluster. Nothing was changed.',
    remedy: 'Set the limit with `POST /v1/cluster/set-limit`, or correct its name in the task.',
  },
  quota_exceeded: {
    number: 1007,
    status: 409,
    title: 'The namespace has reached its task quota',
    meaning:
      'The request would create a task or revive a finished one, but the namespace has as many unfinished tasks as its quota allows. Nothing was changed.',
    remedy:
      'Cancel tasks, wait until some have finished, or have an operator raise the quota with `xcron cluster set-quota`.',
  },
  version_mismatch: {
    number: 1007,
    status: 412,
    title: 'The task does not match the precondition',
    meaning:
      'The task has changed since you received the ETag in If-Match, or the ETag belongs to another task. With `If-None-Match: *`, a task with this key already exists. Nothing was changed.',
    remedy: 'Read the task again, and decide whether the change still makes sense.',
  },
  update_contended: {
    number: 1007,
    status: 409,
    title: 'The task keeps changing',
    meaning: 'Each attempt to update the task conflicted with another change. This update was not made.',
    remedy: 'Try again.',
  },
  task_paused: {
    number: 1007,
    status: 409,
    title: 'The task is paused',
    meaning: 'A paused task cannot be paused again, and it cannot be run.',
    remedy: 'Resume it first.',
  },
  task_not_restorable: {
    number: 1007,
    status: 409,
    title: 'The task cannot be restored',
    meaning: 'Only a cancelled schedule with runs left can be restored, and only once.',
    remedy: 'Restore the task that has replaced it, or create a new one.',
  },
  task_not_paused: {
    number: 1007,
    status: 409,
    title: 'The task is not paused',
    meaning: 'Only a paused task can be resumed.',
    remedy: 'There is nothing to do.',
  },
  task_finished: {
    number: 1007,
    status: 409,
    title: 'The task has finished',
    meaning:
      'The task is completed or cancelled, so it can no longer be changed, or the run to cancel has already ended.',
    remedy: 'Create a new task if this one has finished. A run that has ended needs no action.',
  },
  chain_busy: {
    number: 1007,
    status: 409,
    title: 'The chain has unfinished runs',
    meaning:
      'A step has a run that waits for its upstream tasks, or that belongs to an earlier trial or backfill. A repetition is also refused while a step has an unfinished run in its range.',
    remedy: 'Let the chain finish. If it is blocked, repair it, or stop the waiting run.',
  },
  chain_blocked: {
    number: 1007,
    status: 409,
    title: 'The first step of the chain cannot start',
    meaning: 'The task runs after another one, which has variables or whose latest run has not succeeded.',
    remedy: 'Run the chain from that upstream task.',
  },
  task_busy: {
    number: 1007,
    status: 409,
    title: 'The task has too many unfinished runs',
    meaning: 'The task already has the maximum number of unfinished runs.',
    remedy: 'Wait until some of them have finished.',
  },
  task_too_large: {
    number: 1000,
    status: 413,
    title: 'The task is too large',
    meaning: 'The whole task does not fit into one message between the nodes.',
    remedy: 'Make the body or the headers of the callback smaller.',
  },
  key_taken: {
    number: 1007,
    status: 409,
    title: 'Another task has this key',
    meaning:
      'Another scheduled or paused task, which `task_id` names, already has this key. For a job, the key belongs to a schedule and the call is for a one-time job, or the reverse. A finished job cannot be retried once a later task has taken its key. Nothing was changed.',
    remedy:
      'Change that task with `PUT /v1/tasks/key:NAME`, which also creates it if necessary, or use another key. For a job, cancel the task of the other kind, or enqueue a new job instead of the retry.',
  },
  schedule_exhausted: {
    number: 1007,
    status: 409,
    title: 'The schedule has no due time left',
    meaning: 'The last due time passed while the task was paused.',
    remedy: 'Give the task a new schedule, or delete it.',
  },
} satisfies Record<string, ErrorCatalogueEntry>;
