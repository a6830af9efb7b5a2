import { toSingleLine } from '../../lib/text/untrusted-text.ts';
import { isMailUrl } from '../callbacks/mail-url.ts';
import { parseWorkerTarget } from '../callbacks/receiver.ts';
import type { NotificationFormat } from '../fields/choices.ts';
import type { NotificationConfig } from '../fields/notification-field.ts';
import type { SuccessRule } from '../fields/success-rule-field.ts';
import { FEATURE_LEVELS } from '../log/entry-version.ts';
import { buildDiscordMessage, buildPlainText, buildSlackMessage, buildTeamsMessage, PREFIX } from './chat-message.ts';

/** What a notification says. Each format uses a part of it. */
export interface Message {
  readonly body: object;
  /** A human-readable version of the body. */
  readonly text: string;
  /** The subject of a mail. The default is the beginning of the text. */
  readonly subject?: string;
  /** A further paragraph of a mail. */
  readonly details?: string;
  readonly link?: { readonly url: string; readonly label: string } | undefined;
}

interface Format {
  readonly build: (message: Message) => object;
  /** Recognizes a refusal that has a 2xx status. */
  readonly successIf?: SuccessRule;
  /** Which notifications about runs share a summary: those of similar jobs, or all to one recipient. */
  readonly groupBy: 'none' | 'job' | 'recipient';
  /** The feature level from which the notification's task can be stored. */
  readonly since: number;
}

const CHANNEL_DEFAULTS = { groupBy: 'recipient', since: FEATURE_LEVELS.alertChannels } as const;
const WECOM_TEXT_BYTES_MAX = 2_048;
const SUBJECT_CHARS_MAX = 200;

/** The leader stores the body in the notification's task, so applying the log does not depend on these formats. */
const FORMATS: Readonly<Record<NotificationFormat, Format>> = {
  json: { groupBy: 'none', since: 0, build: ({ body }) => body },
  chat: { groupBy: 'job', since: 0, build: ({ text, link }) => buildSlackMessage(text, link?.url, link?.label) },
  discord: { groupBy: 'job', since: 0, build: ({ text, link }) => buildDiscordMessage(text, link?.url) },
  // A workflow responds with an empty 202. A connector reports errors in the body:
  // https://learn.microsoft.com/microsoftteams/platform/webhooks-and-connectors/how-to/connectors-using
  // Some errors name no HTTP status: https://github.com/MicrosoftDocs/msteams-docs/issues/1736
  teams: {
    ...CHANNEL_DEFAULTS,
    build: ({ text, link }) => buildTeamsMessage(text, link?.url, link?.label),
    successIf: { notContains: ['Webhook message delivery failed', 'Microsoft Teams endpoint returned HTTP error'] },
  },
  // The URL's query has the `chat_id`: https://core.telegram.org/bots/api#sendmessage
  telegram: {
    ...CHANNEL_DEFAULTS,
    build: ({ text, link }) => ({ text: buildPlainText(text, link?.url) }),
    successIf: { json: { ok: true } },
  },
  // https://open.dingtalk.com/document/robots/custom-robot-access
  dingtalk: {
    ...CHANNEL_DEFAULTS,
    build: ({ text, link }) => ({ msgtype: 'text', text: { content: buildPlainText(text, link?.url) } }),
    successIf: { json: { errcode: 0 } },
  },
  // https://work.weixin.qq.com/api/doc/90000/90136/91770
  wecom: {
    ...CHANNEL_DEFAULTS,
    build: ({ text, link }) => ({
      msgtype: 'text',
      text: { content: buildPlainText(text, link?.url, WECOM_TEXT_BYTES_MAX) },
    }),
    successIf: { json: { errcode: 0 } },
  },
  // https://open.feishu.cn/document/client-docs/bot-v3/add-custom-bot
  feishu: {
    ...CHANNEL_DEFAULTS,
    build: ({ text, link }) => ({ msg_type: 'text', content: { text: buildPlainText(text, link?.url) } }),
    successIf: { json: { code: 0 } },
  },
};

const MAIL: Format = {
  ...CHANNEL_DEFAULTS,
  build: ({ text, subject = text.split('\n', 1)[0] ?? '', details, link }) => ({
    subject: PREFIX + toSingleLine(subject, SUBJECT_CHARS_MAX),
    text: [text, details, link && `${link.label}: ${link.url}`].filter(Boolean).join('\n\n'),
  }),
};

/** A `mailto:` URL ignores the configured format. */
export const formatOf = ({ url, format = 'json' }: NotificationConfig): Format =>
  url !== null && isMailUrl(url) ? MAIL : FORMATS[format];

/** A worker does not respond like the service whose format it receives. */
export function successRuleOf(recipient: NotificationConfig<string>): SuccessRule | undefined {
  const { successIf } = formatOf(recipient);
  return successIf && parseWorkerTarget(recipient.url) === null ? successIf : undefined;
}
