/** The names of the notification formats. They are apart from `formats.ts`, so that a page loads no message builder. */
export const NOTIFICATION_FORMATS = [
  'json',
  'chat',
  'discord',
  'teams',
  'telegram',
  'dingtalk',
  'wecom',
  'feishu',
] as const;

export type NotificationFormat = (typeof NOTIFICATION_FORMATS)[number];
