import { isRecord } from '../../../lib/base/is-record.ts';
import { formatFieldValue, getResetValue } from '../../../tasks/fields/field-codecs.ts';
import { type FieldName, TASK_FIELD_ENTRIES, TASK_FIELDS } from '../../../tasks/fields/task-fields.ts';
import type { Task } from '../../api/responses.ts';
import { formatList, parseList } from './list-input.ts';

/**
 * The form values of the fields defined in task-fields.ts, plus `dst`, keyed by their API names. An empty string means
 * that the field is not set. `on_failure` is in alert-form.ts.
 */
export type PolicyForm = { readonly [N in Exclude<FieldName, 'on_failure'> | 'dst']: string };

export interface Policy {
  readonly name: keyof PolicyForm;
  /** The label, or undefined if the form and the task page render the field separately. */
  readonly label: string | undefined;
  readonly example: string | undefined;
  /** The label of each choice, or undefined for a free-text field. */
  readonly choiceLabels: Readonly<Record<string, string>> | undefined;
  /** The initial text in the form for a new task. */
  readonly defaultText: string;
  /** The value to send when the text has been cleared. */
  readonly cleared: unknown;
  /** Converts the text to a JSON value. */
  typed(text: string): unknown;
}

const DST: Policy = {
  name: 'dst',
  label: 'Daylight saving time (DST)',
  example: undefined,
  choiceLabels: {
    once: 'fire once',
    skip: 'skip times that do not exist',
    both: 'fire at both times of a repeated hour',
  },
  defaultText: 'once',
  cleared: null,
  typed: (text) => text,
};

export const POLICY_FIELDS: readonly Policy[] = [
  ...TASK_FIELD_ENTRIES.flatMap(([name, field]) => {
    if (name === 'on_failure') return [];
    const { label, example, choiceLabels, parseInput } = field;
    return {
      name,
      label,
      example,
      choiceLabels,
      typed: name === 'after' ? parseList : parseInput,
      // Any timeout that is typed is explicit, so the default is an empty field.
      defaultText: name === 'timeout' ? '' : formatFieldValue(field.show(undefined)),
      cleared: getResetValue(field),
    };
  }),
  DST,
];

const formOf = (textOf: (policy: Policy) => string): PolicyForm =>
  Object.fromEntries(POLICY_FIELDS.map((policy) => [policy.name, textOf(policy)])) as PolicyForm;

export const DEFAULT_POLICIES: PolicyForm = formOf(({ defaultText }) => defaultText);

export const DEFAULT_TIMEOUT_TEXT = TASK_FIELDS.timeout.show(undefined);

/** Returns the form values of a task. Unset fields get their defaults. */
export function toPolicyForm(task: Task): PolicyForm {
  const texts = formOf(({ name, defaultText }) => formatFieldValue(task[name]) || defaultText);
  const form = { ...texts, after: formatList(task.after ?? []) };
  const hasDefaultTimeout = task.timeout === DEFAULT_TIMEOUT_TEXT && task.timeout_kind !== 'explicit';
  return hasDefaultTimeout ? { ...form, timeout: '' } : form;
}

/** Returns the fields that differ from `before`, as JSON members of the request body. */
export function diffPolicyFields(form: PolicyForm, before: PolicyForm): readonly (readonly [string, string])[] {
  const valueIn = (from: PolicyForm, { name, ...policy }: Policy): unknown => {
    const text = from[name].trim();
    return text === '' ? policy.cleared : policy.typed(text);
  };
  return POLICY_FIELDS.flatMap((policy) => diffField(policy.name, valueIn(before, policy), valueIn(form, policy)));
}

/** The node replaces `expect` as a whole, and merges the other objects. */
export const diffField = (name: string, was: unknown, is: unknown): readonly (readonly [string, string])[] =>
  JSON.stringify(was) === JSON.stringify(is)
    ? []
    : [[name, JSON.stringify(name === 'expect' ? is : toMergePatch(was, is))]];

/** Builds a JSON merge patch (RFC 7396), in which a removed member is null. */
function toMergePatch(was: unknown, is: unknown): unknown {
  if (!isRecord(was) || !isRecord(is)) return is;
  const removed = Object.keys(was).filter((name) => !(name in is));
  // Removals come first, so that a header whose name only changes its case is kept.
  return Object.fromEntries([
    ...removed.map((name) => [name, null]),
    ...Object.entries(is).map(([name, value]) => [name, toMergePatch(was[name], value)]),
  ]);
}
