import { ok, type Result, refused } from '../../lib/base/result.ts';

export const MAIL_SCHEME = 'mailto:';
/** The target of all mail. A `mailto:` URL has no origin, and each node may have its own relay. */
export const MAIL_TARGET = 'smtp://relay';

const RECIPIENTS_MAX = 10;
/** RFC 5321 §4.5.3.1.3, without the angle brackets. */
const ADDRESS_CHARS_MAX = 254;
/** Excludes quotes, `%` and `!`, with which a relay may route an address of an allowed domain to another domain. */
const LOCAL_PART = /^\w[\w+=-]*(?:\.[\w+=-]+)*$/;
const DOMAIN = /^[a-z0-9][a-z0-9-]*(?:\.[a-z0-9][a-z0-9-]*)*$/i;

export const isMailUrl = (url: string): boolean => url.startsWith(MAIL_SCHEME);

export const isMailDomain = (text: string): boolean => text.length <= ADDRESS_CHARS_MAX && DOMAIN.test(text);

export function isMailAddress(text: string): boolean {
  const at = text.indexOf('@');
  if (at < 0 || text.length > ADDRESS_CHARS_MAX) return false;
  return LOCAL_PART.test(text.slice(0, at)) && isMailDomain(text.slice(at + 1));
}

/** Returns the distinct recipients of a `mailto:` URL. */
export function parseMailUrl(url: string): Result<readonly string[], string> {
  if (!isMailUrl(url)) return refused('the URL has to begin with mailto: in lowercase');
  if (url.includes('?')) return refused('a mailto: URL must not have a query: xcron writes the subject and the text');
  const addresses = url.slice(MAIL_SCHEME.length).split(',', RECIPIENTS_MAX + 1);
  if (addresses.length > RECIPIENTS_MAX) return refused(`a mailto: URL may have at most ${RECIPIENTS_MAX} addresses`);
  const invalid = addresses.findIndex((address) => !isMailAddress(address));
  if (invalid < 0) return ok([...new Set(addresses)]);
  return refused(
    `address ${invalid + 1} is invalid: write mailto:ops@example.com,dev@example.com without spaces, and with only ASCII letters, digits and . _ + = - in an address`,
  );
}
