/** The part of nodemailer's context for `customAuth` that the exchange needs. */
interface AuthSession {
  readonly authMethods: readonly string[];
  sendCommand(command: string): Promise<{ readonly response: string }>;
}

/**
 * Logs in with an access token, or throws. nodemailer's own XOAUTH2 puts the token into the AUTH command, which RFC 4954
 * §4 forbids beyond 512 bytes, and also sends it to a relay that does not offer the mechanism. The exchange follows
 * Microsoft's "Authenticate an IMAP, POP or SMTP connection using OAuth", section "SMTP Protocol Exchange".
 */
export async function logInWithToken(session: AuthSession, mailbox: string, token: string): Promise<void> {
  if (!session.authMethods.includes('XOAUTH2'))
    throw new Error('the relay does not offer XOAUTH2: check --smtp-url, or use --smtp-login-file instead');
  // nodemailer's `status` is 0 for a reply of several lines.
  const send = async (line: string): Promise<string> => (await session.sendCommand(line)).response.slice(0, 3);
  let code = await send('AUTH XOAUTH2');
  if (code === '334') code = await send(toBase64(`user=${mailbox}\x01auth=Bearer ${token}\x01\x01`));
  // A second challenge describes an error, and the final reply follows an empty line.
  if (code === '334') code = await send('');
  if (code !== '235') throw new Error('the relay refused the token');
}

const toBase64 = (text: string): string => Buffer.from(text).toString('base64');

/** Shorter fragments would match ordinary words by chance. */
const FRAGMENT_CHARS = 8;
/** A line break, with the reply code and the enhanced status code (RFC 2034) that follow it. */
const CONTINUATION = /\n\d{3}[ -](?:\d\.\d{1,3}\.\d{1,3} )?/g;

/** Hides the tokens, plain or in Base64 at any alignment, even if the relay has wrapped or truncated them (I11). */
export function redactTokens(reply: string, tokens: readonly string[]): string {
  const forms = tokens.flatMap((token) => [token, ...[0, 1, 2].map((offset) => toBase64(token.slice(offset)))]);
  const words = reply.replace(CONTINUATION, ' ').split(/\s+/);
  const joined = words.join('');
  const hidden = new Uint8Array(joined.length);
  for (const form of forms) {
    const size = Math.min(FRAGMENT_CHARS, form.length);
    const fragments = new Set(Array.from({ length: form.length - size + 1 }, (_, at) => form.slice(at, at + size)));
    for (let at = 0; at < joined.length; at += 1)
      if (fragments.has(joined.slice(at, at + size))) hidden.fill(1, at, at + size);
  }
  const shown: (string | null)[] = [];
  let start = 0;
  for (const word of words) {
    if (!hidden.subarray(start, start + word.length).includes(1)) shown.push(word);
    else if (shown.at(-1) !== null) shown.push(null);
    start += word.length;
  }
  return shown.map((word) => word ?? '(not shown)').join(' ');
}
