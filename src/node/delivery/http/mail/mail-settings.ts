import { parseMailUrl } from '../../../../tasks/callbacks/mail-url.ts';

export interface SmtpRelay {
  /** Without the brackets of an IPv6 address. */
  readonly hostname: string;
  readonly port: number;
  readonly tls: 'implicit' | 'starttls' | 'off';
}

export interface MailSettings {
  readonly relay: SmtpRelay;
  /** `USER:PASSWORD`. */
  readonly login: string | null;
  readonly from: string;
  /** The domains and addresses that tasks may name. */
  readonly allow: readonly string[];
  /** The node's own notification URLs, to which `allow` does not apply. */
  readonly ownUrls: readonly (string | null)[];
}

/** RFC 8314 §3.3, RFC 6409 §3.1 and RFC 5321 §4.5.4.2. */
const DEFAULT_PORTS = { implicit: 465, starttls: 587, off: 25 };
const SMTP_URL = /^smtps?:\/\/[\w.:[\]-]+\/?(?:\?tls=off)?$/;

export function parseSmtpUrl(text: string): SmtpRelay | null {
  const url = SMTP_URL.test(text) ? URL.parse(text) : null;
  if (url === null || url.port === '0' || (url.protocol === 'smtps:' && url.search !== '')) return null;
  const tls = url.protocol === 'smtps:' ? 'implicit' : url.search === '' ? 'starttls' : 'off';
  return { hostname: url.hostname.replace(/^\[(.*)\]$/, '$1'), port: Number(url.port) || DEFAULT_PORTS[tls], tls };
}

export const NO_RELAY_MESSAGE = 'this node has no mail relay: start every node with --smtp-url and --mail-from';

/** Returns why a task may not send mail to this `mailto:` URL, or null if it may. */
export function validateRecipients(url: string, settings: MailSettings | null): string | null {
  const recipients = parseMailUrl(url);
  if (!recipients.ok) return recipients.error;
  if (settings === null) return NO_RELAY_MESSAGE;
  const allowed = new Set(settings.allow.map((entry) => entry.toLowerCase()));
  const denied = recipients.value
    .map((address) => address.toLowerCase())
    .find((address) => !allowed.has(address) && !allowed.has(getMailDomain(address)));
  if (denied === undefined) return null;
  return `mail to ${denied} is not allowed: add the address or its domain to --mail-allow on every node`;
}

export const getMailDomain = (address: string): string => address.slice(address.indexOf('@') + 1);
