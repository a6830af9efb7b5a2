import { isMailAddress, MAIL_SCHEME, parseMailUrl } from '../../tasks/callbacks/mail-url.ts';
import { formatNameList } from '../terminal.ts';

export const MAILTO_FALLBACK = "Its lines run, and alert the node's --on-failure-url, or else through sendmail";

function splitWords(value: string): readonly string[] {
  const [list = ''] = value.split(/(?:^|\s)#/, 1);
  return list.split(/[\s,;]+/).flatMap((word) => word.replace(/^["'<]|["'>]$/g, '') || []);
}

/** The addresses and local users in `MAILTO`, without display names. None can be an option, a file or a program. */
export const listRecipients = (value = ''): readonly string[] =>
  splitWords(value.replace(/(?<![^\s,;])[^,;<@#]*</g, '<')).filter((word) => /^\w[\w.+='-]*(?:@[\w.-]+)?$/.test(word));

/** Returns the `mailto:` URL for a value of `MAILTO`, or null. No value is an error, because the lines must still run. */
export function readMailto(value: string, warn: (reason: string) => void): string | null {
  const words = splitWords(value);
  const addresses = words.filter(isMailAddress);
  const url = MAIL_SCHEME + addresses.join(',');
  const parsed = parseMailUrl(url);
  if (!parsed.ok) {
    const cause = addresses.length === 0 ? 'it has no address of the form ops@example.com' : parsed.error;
    warn(`MAILTO is not used: ${cause}. ${MAILTO_FALLBACK}`);
    return null;
  }
  const skipped = words.filter((word) => !isMailAddress(word));
  if (skipped.length > 0) warn(`MAILTO skips ${formatNameList(skipped)}: an address has the form ops@example.com`);
  return url;
}
