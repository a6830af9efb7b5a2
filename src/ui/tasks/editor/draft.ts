import { setNewest } from '../../../lib/collections/recent-map.ts';
import { savePreference } from '../../components/preferences.ts';
import type { TaskForm } from './task-form.ts';

/** The unsaved input of a task form, and the task values that the form started with. */
export interface TaskDraft {
  readonly form: TaskForm;
  readonly before: TaskForm;
  /** The version of the task being edited, or null for a new task. */
  readonly version: number | null;
  /** Set by the first save of a new task. It outlasts edits and reloads, because the response may have been lost. */
  readonly idempotencyKey?: string | undefined;
  /** The fields whose input a reload has dropped. */
  readonly omitted?: readonly (keyof TaskForm)[] | undefined;
}

export const DRAFTS_MAX = 20;
/** One host may proxy several nodes under different paths. */
export const DRAFTS_STORAGE_KEY = `xcron-drafts ${globalThis.location?.pathname.replace(/[^/]*$/, '')}`;
const drafts = new Map<string, TaskDraft>();

/** Returns the draft of the form that `formKey` identifies, from the tab's memory. */
export const loadDraft = (formKey: string): TaskDraft | undefined => drafts.get(formKey);

export function saveDraft(formKey: string, draft: TaskDraft | null): void {
  if (draft === null) drafts.delete(formKey);
  else setNewest(drafts, formKey, draft, DRAFTS_MAX);
}

const saveWarnings = new Map<string, readonly string[]>();

/** Keeps the warnings of a save for the task's page, which the editor opens next. */
export const keepSaveWarnings = (taskId: string, warnings: readonly string[]): void =>
  setNewest(saveWarnings, taskId, warnings, 1);

export function takeSaveWarnings(taskId: string): readonly string[] {
  const warnings = saveWarnings.get(taskId) ?? [];
  saveWarnings.clear();
  return warnings;
}

/** Discards all drafts, because another user may sign in. */
export function clearDrafts(): void {
  drafts.clear();
  savePreference(DRAFTS_STORAGE_KEY, null, 'sessionStorage');
  saveWarnings.clear();
}

/** A field that another user changed to a different value while this form was open. */
export interface ConcurrentChange {
  readonly field: keyof TaskForm;
  readonly was: string;
  readonly is: string;
  /** The value in this form, or null if this user has not changed the field. */
  readonly mine: string | null;
}

/**
 * Rebases a draft onto the current version of the task (a three-way merge). Fields that only another user changed get
 * the new value; all other fields keep the typed value.
 */
export function rebaseDraft(
  { form, before, omitted }: TaskDraft,
  now: TaskForm,
  version: number,
): { readonly draft: TaskDraft; readonly changes: readonly ConcurrentChange[] } {
  const fields = Object.keys(now) as (keyof TaskForm)[];
  const changes = fields
    .filter((field) => now[field] !== before[field] && now[field] !== form[field])
    .map((field): ConcurrentChange => {
      return { field, was: before[field], is: now[field], mine: form[field] === before[field] ? null : form[field] };
    });
  const merged = fields.map((field) => [field, form[field] === before[field] ? now[field] : form[field]] as const);
  return { draft: { form: Object.fromEntries(merged) as unknown as TaskForm, before: now, version, omitted }, changes };
}
