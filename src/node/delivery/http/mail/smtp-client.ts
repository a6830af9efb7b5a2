import type { Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import MailComposer from 'nodemailer/lib/mail-composer';
import SMTPConnection from 'nodemailer/lib/smtp-connection';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import { toSingleLine } from '../../../../lib/text/untrusted-text.ts';
import { MailFailure } from '../callback-error.ts';
import { describeUntrustedCertificate, NO_TLS, NOT_TRUSTED } from '../connections/guarded-connector.ts';
import { getMailDomain, type MailSettings } from './mail-settings.ts';

/** The only file that imports nodemailer. It is loaded with the first mail. */

export interface Mail {
  /** The same for all attempts, so that a mailbox can recognize duplicates. */
  readonly id: string;
  readonly dateMs: number;
  readonly to: readonly string[];
  readonly subject: string;
  readonly text: string;
}

export function composeMessage({ id, dateMs, to, subject, text }: Mail, from: string): Promise<Buffer> {
  const composer = new MailComposer({
    from,
    to: [...to],
    subject: toSingleLine(subject),
    text,
    date: new Date(dateMs),
    messageId: `<${id.replace(/[^\w-]/g, '-')}@${getMailDomain(from)}>`,
    // Prevents automatic replies (RFC 3834 §5).
    headers: { 'Auto-Submitted': 'auto-generated' },
  });
  return composer.compile().build();
}

interface SmtpTransaction {
  /** Connected to the relay. Destroying it ends the transaction. */
  readonly socket: Socket;
  readonly settings: MailSettings;
  readonly secureContext: SecureContext;
  readonly to: readonly string[];
  readonly message: Buffer;
  /** Called after the login. If it returns false, nothing is sent. */
  readonly maySend: () => boolean;
}

/** The fields that nodemailer's `_formatError` and `_actionRCPT` add to an error. */
interface SmtpError extends Error {
  readonly code?: string | undefined;
  readonly originalCode?: string | undefined;
  readonly command?: string | undefined;
  readonly response?: string | undefined;
  readonly responseCode?: number | undefined;
  readonly recipient?: string | undefined;
  readonly rejectedErrors?: readonly SmtpError[] | undefined;
}

/** A line of a reply has at most 512 bytes (RFC 5321 §4.5.3.1.5). */
const REPLY_BYTES_MAX = 32 * 512;

/** Sends one message. Resolves to the relay's reply if it has accepted the message for every recipient. */
export function sendMessage(transaction: SmtpTransaction): Promise<Result<string, MailFailure>> {
  const { socket, settings, secureContext, to, message, maySend } = transaction;
  const { relay, login, from } = settings;
  const { promise, resolve } = Promise.withResolvers<Result<string, MailFailure>>();
  const smtp = new SMTPConnection({
    connection: socket,
    host: relay.hostname,
    port: relay.port,
    secure: relay.tls === 'implicit',
    // Without this, nodemailer sends the password unencrypted to a relay that does not offer STARTTLS.
    requireTLS: relay.tls === 'starttls',
    ignoreTLS: relay.tls === 'off',
    // The explicit value overrides NODE_TLS_REJECT_UNAUTHORIZED.
    tls: { secureContext, rejectUnauthorized: true },
    maxResponseSize: REPLY_BYTES_MAX,
  });
  const fail = (errors: readonly SmtpError[], prefix = ''): void => {
    const detail = sanitizeReply(prefix + errors.map(describeError).join('; '), login);
    resolve(refused(new MailFailure(errors.every(isPermanent) ? 'mail_rejected' : 'mail_deferred', detail)));
  };
  const send = (): void => {
    if (!maySend()) return;
    smtp.send({ from, to: [...to] }, message, (error: SmtpError | null, info) => {
      if (error) fail(error.rejectedErrors?.length ? error.rejectedErrors : [error]);
      // nodemailer reports success if any recipient was accepted.
      else if (info?.rejectedErrors?.length) fail(info.rejectedErrors, 'the other recipients got the mail, but not ');
      else resolve(ok(sanitizeReply(info?.response ?? '', login)));
      smtp.quit();
    });
  };
  smtp.on('error', (error) => fail([error]));
  // After a 421, nodemailer emits `end` just before it reports the reply.
  smtp.once('end', () => queueMicrotask(() => fail([new Error('the relay closed the connection')])));
  // Stops nodemailer's timers, after its own listeners have reported the cause.
  socket.once('close', () => setImmediate(() => smtp.close()));
  smtp.connect((error) => {
    if (error) fail([error]);
    else if (login === null) send();
    else smtp.login(splitLogin(login), (loginError) => (loginError ? fail([loginError]) : send()));
  });
  return promise;
}

function splitLogin(login: string): { readonly user: string; readonly pass: string } {
  const colon = login.indexOf(':');
  return { user: login.slice(0, colon), pass: login.slice(colon + 1) };
}

/** RFC 4954 §6. RFC 3207 §4 uses the same reply to demand STARTTLS. */
const LOGIN_REQUIRED = 530;

/** A 5xx reply is permanent (RFC 5321 §4.2.1). TLS and the login are retried, because the operator can repair them. */
const isPermanent = ({ code, command, responseCode = 0 }: SmtpError): boolean =>
  responseCode >= 500 && responseCode !== LOGIN_REQUIRED && code !== 'EAUTH' && code !== 'ETLS' && command !== 'EHLO';

/** The remedy comes before the reply, which may be truncated. */
function describeError({ code, originalCode = '', command, message, recipient, response }: SmtpError): string {
  if (code === 'EAUTH') return `the login failed (see --smtp-login-file): ${response ?? message}`;
  if (response?.startsWith(`${LOGIN_REQUIRED}`))
    return `the relay requires TLS or a login (see --smtp-url and --smtp-login-file): ${response}`;
  if (command === 'STARTTLS' && response !== undefined)
    return `the relay refused STARTTLS (for a local relay without a login, add ?tls=off to --smtp-url): ${response}`;
  if (NO_TLS.test(originalCode)) return 'the relay does not start with TLS on this port: use smtp:// in --smtp-url';
  if (NOT_TRUSTED.test(originalCode)) return describeUntrustedCertificate(message);
  return recipient === undefined ? (response ?? message) : `${recipient}: ${response}`;
}

/** Replies are stored, and a relay may repeat the AUTH command in one (I11). */
function sanitizeReply(reply: string, login: string | null): string {
  if (login === null) return toSingleLine(reply);
  const { user, pass } = splitLogin(login);
  const encoded = [`\0${user}\0${pass}`, pass].map((text) => Buffer.from(text).toString('base64'));
  return toSingleLine([...encoded, pass].reduce((text, secret) => text.replaceAll(secret, '(not shown)'), reply));
}
