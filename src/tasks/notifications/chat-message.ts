/**
 * Request bodies for chat webhooks. A notification contains no markup of its own, so its whole text is escaped. That
 * covers every value that a user or a target supplies: names, keys, URLs, errors and job messages.
 * The time of the event and the optional link follow the text, so that no cut removes them.
 */

import { WORD } from './linkable-words.ts';

export interface ChatMessage {
  readonly text: string;
  /** The words of the text whose URLs stay intact. */
  readonly linkableWords?: ReadonlySet<string> | undefined;
  /** The time of the event. Retries can reorder messages, so each one states it. */
  readonly atMs: number;
  /** A page of the dashboard. Its parameters must be percent-encoded. */
  readonly link?: { readonly url: string; readonly label: string } | undefined;
}

/** With milliseconds, because a schedule that catches up can fail and recover within a second. */
export const formatEventTime = (atMs: number): string =>
  `Time: ${new Date(atMs).toISOString().slice(0, -1).replace('T', ' ')} UTC`;

const SLACK_ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' };
/** An `@` that is not inside an email address, and the `]` of a Markdown link or link definition. */
const MENTION_OR_LINK = /(?<![A-Za-z0-9])@(?=\S)|\](?=[(:])/g;
const ZERO_WIDTH_SPACE = '\u200b';
/** The colon of a scheme, and the last dot of a host name before a path. Services also link a URL without a scheme. */
const URL_PUNCTUATION = /(?<=https?):(?=\/\/)|\.(?=\p{L}[\p{L}\d-]{1,62}(?::\d+)?\/)/giu;

/**
 * The preview of a callback's URL would run its job. Slack has fields against previews, but other services that accept
 * its format ignore or reject them.
 */
const interruptUrls = (text: string, linkableWords?: ReadonlySet<string>): string =>
  text.replace(WORD, (word) =>
    linkableWords?.has(word) ? word : word.replace(URL_PUNCTUATION, `$&${ZERO_WIDTH_SPACE}`),
  );

/**
 * Slack uses `&`, `<` and `>` for mentions and links, and decodes only these three entities:
 * https://docs.slack.dev/messaging/formatting-message-text/
 *
 * Mattermost accepts the same body, but always expands `@name` and Markdown, so a zero-width space interrupts them:
 * https://developers.mattermost.com/integrate/webhooks/incoming/
 * https://developers.mattermost.com/integrate/slash-commands/slack
 */
export const buildSlackMessage = ({ text, linkableWords, atMs, link }: ChatMessage) => ({
  text:
    escapeEntities(interruptUrls(text, linkableWords)).replace(MENTION_OR_LINK, `$&${ZERO_WIDTH_SPACE}`) +
    `\n${formatEventTime(atMs)}` +
    (link ? `\n<${escapeEntities(link.url)}|${link.label}>` : ''),
});

const escapeEntities = (text: string): string =>
  text.replace(/[&<>]/g, (character) => SLACK_ENTITIES[character] ?? character);

/**
 * Google Chat has Slack's syntax for links, and `<users/all>` for mentions, but shows an entity as it is:
 * https://developers.google.com/workspace/chat/format-messages
 * https://github.com/librenms/librenms/issues/18234
 */
export const buildGoogleChatMessage = ({ text, linkableWords, atMs, link }: ChatMessage) => ({
  text:
    interruptMarkup(interruptUrls(text, linkableWords)) +
    `\n${formatEventTime(atMs)}` +
    (link ? `\n<${link.url}|${link.label}>` : ''),
});

const DISCORD_CONTENT_CHARS_MAX = 2_000;
/**
 * Inline markup, the markers of headings and lists, and the colon of an emoji or a URL. Discord would show the
 * backslashes inside a URL that it links.
 */
const DISCORD_MARKUP = /[\\*_~`|<>[\]@]|(?<=^ *)[#+-]|(?<=^ *\d+)\.(?= )|:(?=\/\/|[\w+-]+:)/gm;
const DISCORD_URL = /https?:\/\/[^\\*`|<>[\]]+/gi;

/**
 * Discord rejects longer content, and suppresses all mentions if `allowed_mentions.parse` is empty:
 * https://docs.discord.com/developers/resources/webhook#execute-webhook
 */
export function buildDiscordMessage({ text, linkableWords, atMs, link }: ChatMessage) {
  const linkLine = link && link.url.length < DISCORD_CONTENT_CHARS_MAX / 2 ? `\n<${link.url}>` : '';
  const suffix = `\n${formatEventTime(atMs)}${linkLine}`;
  const shown = text.slice(0, DISCORD_CONTENT_CHARS_MAX + 1);
  const blankUrls = (word: string): string => word.replace(DISCORD_URL, (url) => ' '.repeat(url.length));
  const withoutLinks = shown.replace(WORD, (word) => (linkableWords?.has(word) ? blankUrls(word) : word));
  const escaped = shown.replace(DISCORD_MARKUP, (mark, at: number) => (withoutLinks[at] === ' ' ? mark : `\\${mark}`));
  const content = truncateEscaped(escaped, DISCORD_CONTENT_CHARS_MAX - suffix.length) + suffix;
  return { content, allowed_mentions: { parse: [] } };
}

/** Never cuts inside an escape sequence or a surrogate pair. */
function truncateEscaped(escaped: string, charsMax: number): string {
  if (escaped.length <= charsMax) return escaped;
  let kept = '';
  for (const [unit] of escaped.matchAll(/\\?./gsu)) {
    if (kept.length + unit.length >= charsMax) break;
    kept += unit;
  }
  return `${kept}…`;
}

/** Mail filters and the keyword security of chat robots can match this prefix. */
export const PREFIX = '[xcron] ';
/** Fits Telegram's 4,096 characters, and Feishu's 20 KB and Teams' 28 KB even if JSON escapes every character. */
const TEXT_BYTES_MAX = 3_000;

/** Shortens the text so that the result, including the suffix, has at most `bytesMax` bytes in UTF-8. */
function fitToBytes(text: string, suffix: string, bytesMax: number): string {
  const encoder = new TextEncoder();
  const { read } = encoder.encodeInto(text, new Uint8Array(bytesMax - encoder.encode(`…${suffix}`).length));
  return `${text.slice(0, read).toWellFormed()}${read < text.length ? '…' : ''}${suffix}`;
}

/** Even in plain text, services expand `@name`, `<@id>`, `<at …>`, `<a …>` and `[…](…)`, which have no escape. */
export const interruptMarkup = (text: string): string => text.replace(/[@<]|\](?=[(:])/g, `$&${ZERO_WIDTH_SPACE}`);

export function buildPlainText({ text, linkableWords, atMs, link }: ChatMessage, bytesMax = TEXT_BYTES_MAX): string {
  const linkLine = link && link.url.length < bytesMax / 4 ? `\n${link.url}` : '';
  return fitToBytes(
    PREFIX + interruptMarkup(interruptUrls(text, linkableWords)),
    `\n${formatEventTime(atMs)}${linkLine}`,
    bytesMax,
  );
}

/** Bounds the size that the blocks add to a card. The last block has all remaining lines. */
const TEAMS_BLOCKS_MAX = 30;

/**
 * A `TextRun` has no Markdown (microsoft/AdaptiveCards, schemas/src/elements/inlines/TextRun.json), and a mention would
 * need an entity in the card.
 */
export function buildTeamsMessage({ text, atMs, link }: ChatMessage) {
  const lines = fitToBytes(PREFIX + text, `\n${formatEventTime(atMs)}`, TEXT_BYTES_MAX).split('\n');
  const body = [...lines.slice(0, TEAMS_BLOCKS_MAX - 1), lines.slice(TEAMS_BLOCKS_MAX - 1).join(' ')]
    .filter((line) => line !== '')
    .map((line) => ({ type: 'RichTextBlock', inlines: [{ type: 'TextRun', text: line }] }));
  const actions = link ? [{ type: 'Action.OpenUrl', title: link.label, url: link.url }] : [];
  const content = { type: 'AdaptiveCard', version: '1.2', body, actions };
  return { type: 'message', attachments: [{ contentType: 'application/vnd.microsoft.card.adaptive', content }] };
}
