import { maskUrl } from '../../tasks/retries/outage.ts';

export interface LabelledTask {
  readonly id: string;
  /** Null if the task has no namespace. */
  readonly namespace?: string | null;
  readonly key: string | null;
  readonly name: string | null;
  /** A complete task has a callback, and a reference to a task may have a route. */
  readonly callback?: { readonly url: string };
  readonly route?: string;
}

/**
 * Returns a task's display name, falling back to its key and then its route, because applications often create tasks
 * without a name. The namespace is prefixed, because names and keys can repeat across namespaces.
 */
export function formatTaskLabel({ id, namespace, key, name, callback, route }: LabelledTask): string {
  const label = name ?? key ?? (callback === undefined ? route : maskUrl(callback.url)) ?? id;
  return namespace == null ? label : `${namespace}/${label}`;
}

/** Matches bidi control characters and letters of right-to-left scripts (Unicode Standard Annex #9). */
const RTL_OR_BIDI_CONTROL =
  /[\p{Bidi_Control}\p{Script=Hebrew}\p{Script=Arabic}\p{Script=Syriac}\p{Script=Thaana}\p{Script=Nko}]/u;
const FIRST_STRONG_ISOLATE = '\u2068';
const POP_DIRECTIONAL_ISOLATE = '\u2069';

/** Matches the characters that override the direction of the following text. They could be used to spoof a name. */
const BIDI_OVERRIDES = /[\u202a-\u202e\u2066-\u2069]/gu;

/** Replaces bidi overrides in untrusted text with visible escape sequences. */
export const escapeBidiOverrides = (text: string): string =>
  text.replace(BIDI_OVERRIDES, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`);

/** The equivalent of `<bdi>` for plain text, such as a title or a label. */
export const isolateBidi = (text: string): string =>
  RTL_OR_BIDI_CONTROL.test(text)
    ? `${FIRST_STRONG_ISOLATE}${escapeBidiOverrides(text)}${POP_DIRECTIONAL_ISOLATE}`
    : text;
