import { isMailDomain, parseMailUrl } from '../../../../tasks/callbacks/mail-url.ts';

export interface SmtpRelay {
  /** Without the brackets of an IPv6 address. */
  readonly hostname: string;
  readonly port: number;
  readonly tls: 'implicit' | 'starttls' | 'off';
  /** Overrides the name with which the node greets the relay. */
  readonly ehlo?: string;
}

export interface MailSettings {
  readonly relay: SmtpRelay;
  /** Returns the current `USER:PASSWORD`. */
  readonly readLogin: () => string | null;
  /** The OAuth client whose token replaces the login. */
  readonly oauthName?: string | null;
  readonly from: string;
  /** The domains and addresses that tasks may name. */
  readonly allow: readonly string[];
  /** The node's own notification URLs, to which `allow` does not apply. */
  readonly ownUrls: readonly (string | null)[];
}

/** Set for a mail if the relay needs an access token. */
export interface MailTokenHooks {
  /** The first value is the token to send. The others are only redacted. */
  readonly readToken?: () => { readonly values: readonly string[] };
  readonly onTokenRejected?: () => void;
}

/** The extra time for the reply to a complete message, whose retry could be a duplicate (RFC 5321 §4.5.3.2.6). */
export const CONFIRMATION_TIMEOUT_MS = 600_000;

/** RFC 8314 §3.3, RFC 6409 §3.1 and RFC 5321 §4.5.4.2. */
const DEFAULT_PORTS = { implicit: 465, starttls: 587, off: 25 };
const SMTP_URL = /^smtps?:\/\/[\w.:[\]-]+\/?(?:\?(?:tls=off(?:&ehlo=[\w.-]+)?|ehlo=[\w.-]+(?:&tls=off)?))?$/;

export function parseSmtpUrl(text: string): SmtpRelay | null {
  const url = SMTP_URL.test(text) ? URL.parse(text) : null;
  if (url === null || url.port === '0') return null;
  const isTlsOff = url.searchParams.has('tls');
  const ehlo = url.searchParams.get('ehlo');
  if ((url.protocol === 'smtps:' && isTlsOff) || (ehlo !== null && !isMailDomain(ehlo))) return null;
  const tls = url.protocol === 'smtps:' ? 'implicit' : isTlsOff ? 'off' : 'starttls';
  const hostname = url.hostname.replace(/^\[(.*)\]$/, '$1');
  return { hostname, port: Number(url.port) || DEFAULT_PORTS[tls], tls, ...(ehlo !== null && { ehlo }) };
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
