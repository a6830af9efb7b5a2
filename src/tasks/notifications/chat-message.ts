/**
 * Request bodies for chat webhooks. A notification contains no markup of its own, so its whole text is escaped. That
 * covers every value that a user or a target supplies: names, keys, URLs, errors and job messages.
 * The optional link to the dashboard follows the text, and its parameters must be percent-encoded.
 */

const SLACK_ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' };
/** An `@` that is not inside an email address, and the `]` of a Markdown link or link definition. */
const MENTION_OR_LINK = /(?<![A-Za-z0-9])@(?=\S)|\](?=[(:])/g;
const ZERO_WIDTH_SPACE = '\u200b';

/**
 * Slack uses `&`, `<` and `>` for mentions and links, and decodes only these three entities:
 * https://docs.slack.dev/messaging/formatting-message-text/
 *
 * Mattermost accepts the same body, but always expands `@name` and Markdown, so a zero-width space interrupts them:
 * https://developers.mattermost.com/integrate/webhooks/incoming/
 * https://developers.mattermost.com/integrate/slash-commands/slack
 */
export const buildSlackMessage = (text: string, link?: string) => ({
  text:
    escapeEntities(text).replace(MENTION_OR_LINK, `$&${ZERO_WIDTH_SPACE}`) +
    (link ? `\n<${escapeEntities(link)}|Show the runs>` : ''),
});

const escapeEntities = (text: string): string =>
  text.replace(/[&<>]/g, (character) => SLACK_ENTITIES[character] ?? character);

const DISCORD_CONTENT_CHARS_MAX = 2_000;
/**
 * Inline markup, the markers of headings and lists, and the colon of an emoji or a URL. Discord would show the
 * backslashes inside a URL that it links.
 */
const DISCORD_MARKUP = /[\\*_~`|<>[\]@]|(?<=^ *)[#+-]|(?<=^ *\d+)\.(?= )|:(?=\/\/|[\w+-]+:)/gm;

/**
 * Discord rejects longer content, and suppresses all mentions if `allowed_mentions.parse` is empty:
 * https://docs.discord.com/developers/resources/webhook#execute-webhook
 */
export function buildDiscordMessage(text: string, link?: string) {
  const suffix = link && link.length < DISCORD_CONTENT_CHARS_MAX / 2 ? `\n<${link}>` : '';
  const escaped = text.slice(0, DISCORD_CONTENT_CHARS_MAX + 1).replace(DISCORD_MARKUP, '\\$&');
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
