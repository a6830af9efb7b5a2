import { isDeepStrictEqual } from 'node:util';
import { parseTimestamp } from '../../schedule/instant.ts';
import { type FieldValidators, formatFieldValue } from '../../tasks/fields/field-codecs.ts';
import { TASK_FIELD_ENTRIES } from '../../tasks/fields/task-fields.ts';
import { DEFAULT_RETRY_POLICY } from '../../tasks/limits.ts';
import { parseDuration, serializeDuration } from '../../text/duration.ts';
import { shellQuote } from '../../text/shell-quote.ts';
import { getJsonField, getStringField } from '../client/task-responses.ts';
import { formatNameList } from '../terminal.ts';
import { type ImportedTask, normalizeSchedule } from './import-plan.ts';
import type { ImportLine } from './import-requests.ts';
import { isSameZone } from './system-time-zone.ts';

/** A difference between an existing task and the task that its line would create now. */
interface TaskDrift {
  /** The current value of the task. */
  readonly current: string;
  /** The value in the file. Empty if `current` describes the difference on its own. */
  readonly desired: string;
  /**
   * The `xcron task update` option that removes the difference. Null for the paused state, which has its own commands.
   */
  readonly option: string | null;
}

/**
 * Compares every field that the import sets, except for the key, the tags and the name, which do not affect behaviour.
 * Fields that only the task has were set by its owner, and are ignored.
 */
export function findTaskDrift({ body, job, isPaused }: ImportLine, task: ImportedTask): readonly TaskDrift[] {
  const changes: TaskDrift[] = [];
  const requested: unknown = JSON.parse(body);
  const compare = (
    name: string,
    current: string,
    desired: string,
    isSame = current === desired,
    option = name,
  ): void => {
    if (isSame) return;
    const description = current === '' ? `no ${name}` : `${name} ${current}`;
    changes.push({ current: description, desired, option: `--${option.replaceAll('_', '-')} ${shellQuote(desired)}` });
  };

  const isSameSchedule = normalizeSchedule(job.schedule) === normalizeSchedule(task.schedule);
  compare('schedule', task.schedule, job.schedule, isSameSchedule);
  const timezone = getStringField(requested, 'timezone');
  const dst = getStringField(requested, 'dst');
  // An interval has neither a time zone nor a DST policy, and a schedule with a zone prefix uses that zone.
  if (timezone !== '' && task.timezone !== '' && !/^(?:CRON_)?TZ=/.test(job.schedule))
    compare('timezone', task.timezone, timezone, isSameZone(timezone, task.timezone));
  if (dst !== '' && getStringField(task.item, 'dst') !== '') compare('dst', getStringField(task.item, 'dst'), dst);
  // Earlier releases imported backoffLimit: 0 as one attempt, which does not wait for a target that is down.
  const hasSingleAttempt = getStringField(getJsonField(task.item, 'retry'), 'attempts') === '1';
  const attempts =
    hasSingleAttempt && getStringField(requested, 'delivery') === 'at_most_once'
      ? String(DEFAULT_RETRY_POLICY.attempts)
      : getStringField(getJsonField(requested, 'retry'), 'attempts');
  if (attempts !== '')
    compare(
      'attempts',
      getStringField(getJsonField(task.item, 'retry'), 'attempts'),
      attempts,
      undefined,
      'retry-attempts',
    );
  for (const [name, field] of TASK_FIELD_ENTRIES) {
    const given = getJsonField(requested, name);
    const existing = getJsonField(task.item, name);
    // An older node does not return all fields.
    if (given === undefined || given === null || existing === undefined) continue;
    const read = field.read(given, NO_CHECKS);
    compare(name, formatFieldValue(existing), formatFieldValue(read.ok ? field.show(read.value ?? undefined) : given));
  }

  const [desiredBody, currentBody] = [requested, task.item].map((one) =>
    getJsonField(getJsonField(one, 'callback'), 'body'),
  );
  if (!isDeepStrictEqual(desiredBody, currentBody)) {
    const names = Object.keys({ ...Object(currentBody), ...Object(desiredBody) });
    const differingKeys = names.filter(
      (name) => !isDeepStrictEqual(getJsonField(desiredBody, name), getJsonField(currentBody, name)),
    );
    const hasDifferingKeys = typeof currentBody === 'object' && differingKeys.length > 0;
    const current = `a different ${hasDifferingKeys ? formatNameList(differingKeys) : 'body'}`;
    changes.push({ current, desired: '', option: `--body ${shellQuote(JSON.stringify(desiredBody))}` });
  }
  if (isPaused !== null && isPaused !== (task.state === 'paused'))
    changes.push({ current: isPaused ? 'not paused' : 'paused', desired: '', option: null });
  return changes;
}

/** Describes a different retry backoff, which only the HTTP API can change. */
export function describeBackoffDrift({ body }: ImportLine, { id, item }: ImportedTask): readonly string[] {
  const desired = getJsonField(JSON.parse(body), 'retry');
  const current = getJsonField(item, 'retry');
  const format = (retry: unknown): string =>
    ['backoff', 'backoff_max']
      .map((name) => serializeDuration(parseDuration(getStringField(retry, name)) ?? 0))
      .join(' to ');
  if (desired === undefined || getStringField(current, 'backoff') === '' || format(current) === format(desired))
    return [];
  return [
    `the task exists, with a backoff from ${format(current)} instead of ${format(desired)}. To change that: PATCH /v1/tasks/${id} with ${JSON.stringify({ retry: desired })}`,
  ];
}

/** Validation is the node's job. Here, both sides only need to be normalized in the same way. */
const NO_CHECKS: FieldValidators = {
  validateUrl: () => null,
  validateHeaders: () => [],
  validateSignature: () => null,
  readInstant: parseTimestamp,
};

/** Describes the differences, with the commands that remove them. `namespaceFlag` is inserted into those commands. */
export function describeTaskDrift(
  changes: readonly TaskDrift[],
  { id }: ImportedTask,
  namespaceFlag: string,
): readonly string[] {
  const fields = changes.filter(({ option }) => option !== null);
  const descriptions = fields.map(({ current, desired }) =>
    desired === '' ? current : `${current} instead of ${desired}`,
  );
  const update = `xcron task update ${id}${namespaceFlag} ${fields.map(({ option }) => option).join(' ')}`;
  const pause = changes.find(({ option }) => option === null);
  return [
    ...(fields.length === 0 ? [] : [`the task exists, with ${descriptions.join(', ')}. To change that: ${update}`]),
    ...(pause === undefined
      ? []
      : [
          pause.current === 'paused'
            ? `the task exists and is paused, but the CronJob is not suspended. To change that: xcron task resume ${id}${namespaceFlag}`
            : `the task exists and is not paused, but the CronJob is suspended. To change that: xcron task pause ${id}${namespaceFlag}`,
        ]),
  ];
}
