import { isDeepStrictEqual } from 'node:util';
import { shellWord } from '../../shell-word.ts';
import { type FieldValidators, formatFieldValue } from '../../tasks/fields/kinds.ts';
import { TASK_FIELD_ENTRIES } from '../../tasks/fields/task-fields.ts';
import { member, text } from '../client/task-answer.ts';
import { listed } from '../terminal.ts';
import { type MadeTask, plainSchedule } from './import-plan.ts';
import type { ImportLine } from './import-requests.ts';
import { isSameZone } from './machine-zone.ts';

/** Something that a task has in another way than its line would create it now. */
interface Change {
  /** The value of the task. */
  readonly now: string;
  /** The value in the file. Empty if `now` tells enough. */
  readonly wanted: string;
  /** The option of `xcron task update` that changes it. Null for a pause, which has commands of its own. */
  readonly option: string | null;
}

/**
 * Compares all that the import sets, but for the key, the tags and the name, which do not change what a task does. Fields
 * that only the task has are those of its owner.
 */
export function changesOf({ body, job, isPaused }: ImportLine, task: MadeTask): readonly Change[] {
  const changes: Change[] = [];
  const asked: unknown = JSON.parse(body);
  const compare = (name: string, now: string, wanted: string, isSame = now === wanted, option = name): void => {
    if (isSame) return;
    const had = now === '' ? `no ${name}` : `${name} ${now}`;
    changes.push({ now: had, wanted, option: `--${option.replaceAll('_', '-')} ${shellWord(wanted)}` });
  };

  const isSameTime = plainSchedule(job.schedule) === plainSchedule(task.schedule);
  compare('schedule', task.schedule, job.schedule, isSameTime);
  const [timezone, dst] = [text(asked, 'timezone'), text(asked, 'dst')];
  // An interval has neither, and a line that begins with a zone goes by that one.
  if (timezone !== '' && task.timezone !== '' && !/^(?:CRON_)?TZ=/.test(job.schedule))
    compare('timezone', task.timezone, timezone, isSameZone(timezone, task.timezone));
  if (dst !== '' && text(task.item, 'dst') !== '') compare('dst', text(task.item, 'dst'), dst);
  const attempts = text(member(asked, 'retry'), 'attempts');
  if (attempts !== '')
    compare('attempts', text(member(task.item, 'retry'), 'attempts'), attempts, undefined, 'retry-attempts');
  for (const [name, field] of TASK_FIELD_ENTRIES) {
    const [given, has] = [member(asked, name), member(task.item, name)];
    // An older node does not know all fields.
    if (given === undefined || given === null || has === undefined) continue;
    const read = field.read(given, UNCHECKED);
    compare(name, formatFieldValue(has), formatFieldValue(read.ok ? field.show(read.value ?? undefined) : given));
  }

  const [sent, sends] = [asked, task.item].map((one) => member(member(one, 'callback'), 'body'));
  if (!isDeepStrictEqual(sent, sends)) {
    const names = Object.keys({ ...Object(sends), ...Object(sent) });
    const others = names.filter((name) => !isDeepStrictEqual(member(sent, name), member(sends, name)));
    const isOther = typeof sends === 'object' && others.length > 0;
    const now = `another ${isOther ? listed(others) : 'body'}`;
    changes.push({ now, wanted: '', option: `--body ${shellWord(JSON.stringify(sent))}` });
  }
  if (isPaused !== null && isPaused !== (task.state === 'paused'))
    changes.push({ now: isPaused ? 'not paused' : 'paused', wanted: '', option: null });
  return changes;
}

/** The node checks what it is given; here both sides only have to be written alike. */
const UNCHECKED: FieldValidators = {
  validateUrl: () => null,
  validateHeaders: () => [],
  validateSignature: () => null,
  readInstant: (instant) => Date.parse(instant) || null,
};

/** Names the differences, with the commands that remove them. `where` is the option for the namespace. */
export function changesInWords(changes: readonly Change[], { id }: MadeTask, where: string): readonly string[] {
  const fields = changes.filter(({ option }) => option !== null);
  const said = fields.map(({ now, wanted }) => (wanted === '' ? now : `${now} instead of ${wanted}`));
  const update = `xcron task update ${id}${where} ${fields.map(({ option }) => option).join(' ')}`;
  const pause = changes.find(({ option }) => option === null);
  return [
    ...(fields.length === 0 ? [] : [`the task exists, with ${said.join(', ')}. To change that: ${update}`]),
    ...(pause === undefined
      ? []
      : [
          pause.now === 'paused'
            ? `the task exists and is paused, but the CronJob is not suspended. To change that: xcron task resume ${id}${where}`
            : `the task exists and is not paused, but the CronJob is suspended. To change that: xcron task pause ${id}${where}`,
        ]),
  ];
}
