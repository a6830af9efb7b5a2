/** Keeps drafts across a reload. The browser writes its storage to disk, so a possible credential is left out (I11). */

import { tryParseJson } from '../../../lib/text/try-parse-json.ts';
import { maskUrl } from '../../../tasks/retries/outage.ts';
import { loadPreference, savePreference } from '../../components/preferences.ts';
import { DRAFTS_MAX, DRAFTS_STORAGE_KEY, loadDraft, saveDraft, type TaskDraft } from './draft.ts';
import type { FormField } from './form-problems.ts';
import type { TaskForm } from './task-form.ts';

/** Has only the fields that the user has changed. */
interface StoredDraft extends Omit<TaskDraft, 'form' | 'before'> {
  readonly form: Partial<TaskForm>;
  readonly before: Partial<TaskForm>;
}

/** A password has no recognizable form, so only a URL that is its own route is stored. Logs and metrics show that too. */
function mayHoldCredential(field: string, text: string): boolean {
  if (field === 'url') return text !== '' && maskUrl(text) !== URL.parse(text)?.href;
  return text !== '' && ['headers', 'body', 'alertTo', 'alertHeaders', 'on_success'].includes(field);
}

function toStoredDraft({ form, before, version, idempotencyKey, omitted = [] }: TaskDraft): StoredDraft {
  const changed = (Object.keys(form) as FormField[]).filter((field) => form[field] !== before[field]);
  const secret = changed.filter((field) => mayHoldCredential(field, form[field]));
  const kept = changed.filter((field) => !secret.includes(field));
  const pick = (from: TaskForm) =>
    Object.fromEntries(kept.flatMap((field) => (mayHoldCredential(field, from[field]) ? [] : [[field, from[field]]])));
  const missing = [...omitted.filter((field) => !changed.includes(field)), ...secret];
  return { form: pick(form), before: pick(before), version, omitted: missing, idempotencyKey };
}

const readStorage = (): Readonly<Record<string, StoredDraft>> =>
  (tryParseJson(loadPreference(DRAFTS_STORAGE_KEY, 'sessionStorage') ?? '') ?? {}) as Record<string, StoredDraft>;

/** After a reload, `initial` has the fields that were not stored. */
export function restoreDraft(formKey: string, initial: TaskForm): TaskDraft | undefined {
  const stored = loadDraft(formKey) ?? readStorage()[formKey];
  return stored && { ...stored, form: { ...initial, ...stored.form }, before: { ...initial, ...stored.before } };
}

export function storeDraft(formKey: string, draft: TaskDraft | null): void {
  saveDraft(formKey, draft);
  const others = Object.entries(readStorage()).filter(([key]) => key !== formKey);
  const all = draft === null ? others : [...others, [formKey, toStoredDraft(draft)]];
  savePreference(DRAFTS_STORAGE_KEY, JSON.stringify(Object.fromEntries(all.slice(-DRAFTS_MAX))), 'sessionStorage');
}
