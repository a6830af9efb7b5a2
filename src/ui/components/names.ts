export { formatTaskLabel, type LabelledTask } from '../../tasks/task-label.ts';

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
