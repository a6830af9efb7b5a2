import { isIPv6, type Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import type { Dispatcher } from 'undici';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import { setNewest } from '../../../../lib/collections/recent-map.ts';
import { tryParseJson } from '../../../../lib/text/try-parse-json.ts';
import { MAIL_TARGET, parseMailUrl } from '../../../../tasks/callbacks/mail-url.ts';
import { DEFAULT_ATTEMPT_TIMEOUT_MS } from '../../../../tasks/limits.ts';
import type { CallbackRequest } from '../../../rpc/callback-request.ts';
import { ConnectFailure, MailFailure } from '../callback-error.ts';
import type { HttpUrl } from '../callback-url.ts';
import { createTrustedTlsContext } from '../connections/ca-certificates.ts';
import type { Connection } from '../connections/connection-pools.ts';
import type { FailedAddresses } from '../connections/failed-addresses.ts';
import {
  ANY_ADDRESS,
  type ConnectorOptions,
  createGuardedConnector,
  toConnectorTarget,
} from '../connections/guarded-connector.ts';
import {
  type MailSettings,
  type MailTokenHooks,
  NO_RELAY_MESSAGE,
  type SmtpRelay,
  validateRecipients,
} from './mail-settings.ts';
import type { Mail } from './smtp-client.ts';

/** The recipients that still lack a partly delivered mail, by its execution ID. Only the sending node knows them. */
export type PendingRecipients = Map<string, readonly string[]>;
/** Beyond this, the oldest mail is forgotten, and its retry goes to all recipients. */
const PARTLY_DELIVERED_MAX = 10_000;

interface MailConnectionOptions extends Omit<ConnectorOptions, 'guard'> {
  readonly settings: MailSettings | null;
  readonly failedAddresses: FailedAddresses;
  readonly pendingRecipients?: PendingRecipients;
}

/** The only SMTP reply that is stored as a status. The classes 4xx and 5xx mean the reverse in HTTP. */
const ACCEPTED_STATUS = 250;
const ABORTED = new ConnectFailure('connect_failed', 'the attempt has ended');

const attributeToRelay = (error: Error): Error =>
  error instanceof ConnectFailure ? new ConnectFailure(error.code, `the relay of --smtp-url: ${error.message}`) : error;

/**
 * Connections to the SMTP relay. Each carries one mail, and reports to its attempt as undici would, so deadlines,
 * cancellation and the send lease apply as for a callback.
 */
export function createMailConnections(options: MailConnectionOptions) {
  const { settings, clock, failedAddresses, environment = process.env } = options;
  // The operator has configured the relay, so its address is trusted.
  const guard = { rules: () => ANY_ADDRESS };
  const connector = createGuardedConnector({ ...options, guard, proxy: null, lookupsMax: 1 });
  const probes = new Set<AbortController>();
  const closers = new WeakMap<Connection, AbortController>();
  const close = (connection: Connection): void => closers.get(connection)?.abort();
  const pendingRecipients: PendingRecipients = options.pendingRecipients ?? new Map();
  let trusted: Promise<SecureContext> | undefined;

  function connect(
    connection: Pick<Connection, 'lastConnect'>,
    relay: SmtpRelay,
    signal: AbortSignal,
  ): Promise<Result<Socket, Error>> {
    return new Promise((resolve) => {
      const pending = connector(toConnectorTarget(toTcpUrl(relay)), (error, socket) =>
        resolve(error === null ? ok(socket) : refused(error)),
      );
      connection.lastConnect = pending;
      // This also destroys the socket once it is connected.
      signal.addEventListener('abort', () => pending.abort(ABORTED));
    });
  }

  async function deliver(
    connection: Connection,
    request: CallbackRequest & MailTokenHooks,
    signal: AbortSignal,
    maySend: () => boolean,
  ): Promise<Result<string, Error>> {
    // A connect error makes the leader try the next node, which may have a relay.
    if (settings === null) return refused(new ConnectFailure('connect_failed', NO_RELAY_MESSAGE));
    const refusal = settings.ownUrls.includes(request.url) ? null : validateRecipients(request.url, settings);
    // This is retried, because the settings differ between nodes during a rolling restart.
    if (refusal !== null) return refused(new MailFailure('mail_deferred', refusal));
    const mail = parseMail(request);
    if (!mail.ok) return refused(new MailFailure('mail_rejected', mail.error));
    const { composeMessage, sendMessage } = await import('./smtp-client.ts');
    trusted ??= createTrustedTlsContext(environment);
    const [secureContext, message] = await Promise.all([trusted, composeMessage(mail.value, settings.from)]);
    const socket = signal.aborted ? refused(ABORTED) : await connect(connection, settings.relay, signal);
    if (!socket.ok) return refused(attributeToRelay(socket.error));
    connection.relayStage = 'connected';
    const { id, to } = mail.value;
    return sendMessage({
      socket: socket.value,
      settings,
      secureContext,
      to: pendingRecipients.get(id) ?? to,
      message,
      tokens: request.readToken?.().values ?? [],
      onTokenRejected: () => request.onTokenRejected?.(),
      maySend,
      onStage(stage) {
        connection.relayStage = stage;
      },
      onAccepted(pending) {
        if (pending.length === 0) pendingRecipients.delete(id);
        else setNewest(pendingRecipients, id, pending, PARTLY_DELIVERED_MAX);
      },
    });
  }

  async function isReachable(signal: AbortSignal): Promise<boolean> {
    if (settings === null) return false;
    trusted ??= createTrustedTlsContext(environment);
    const [secureContext, { probeRelay }] = await Promise.all([trusted, import('./smtp-client.ts')]);
    const connection: Pick<Connection, 'lastConnect'> = {};
    const socket = signal.aborted ? refused(ABORTED) : await connect(connection, settings.relay, signal);
    if (socket.ok && (await probeRelay({ socket: socket.value, settings, secureContext })) && !signal.aborted)
      return true;
    const peer = connection.lastConnect?.progress.peer;
    if (peer) failedAddresses.record(peer);
    return false;
  }

  function acquire(request: CallbackRequest & MailTokenHooks): Connection {
    const closer = new AbortController();
    // An attempt uses no other member of the controller.
    const controller = { abort: (reason: Error) => closer.abort(reason) } as Dispatcher.DispatchController;
    const dispatch = (_: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean => {
      const maySend = (): boolean => {
        handler.onRequestStart?.(controller, null);
        return !closer.signal.aborted;
      };
      void deliver(connection, request, closer.signal, maySend)
        .catch((error: Error) => refused(new MailFailure('mail_deferred', error.message)))
        .then((reply) => {
          if (!reply.ok) return handler.onResponseError?.(controller, reply.error);
          handler.onResponseStart?.(controller, ACCEPTED_STATUS, {});
          handler.onResponseData?.(controller, Buffer.from(reply.value));
          handler.onResponseEnd?.(controller, {});
        });
      return true;
    };
    const connection: Connection = {
      origin: MAIL_TARGET,
      client: { dispatch },
      reused: false,
      expectResponse() {},
      onResponseHeaders() {},
    };
    closers.set(connection, closer);
    return connection;
  }

  return {
    acquire,
    release: close,
    drop: close,
    /** Tests whether the relay accepts a session. A busy relay or a proxy would accept a mere TCP connection. */
    probe(done: (isReachable: boolean) => void): void {
      const closer = new AbortController();
      const timer = clock.setTimer(DEFAULT_ATTEMPT_TIMEOUT_MS, () => closer.abort());
      probes.add(closer);
      void isReachable(closer.signal)
        .catch(() => false)
        .then((result) => {
          timer.cancel();
          probes.delete(closer);
          closer.abort();
          done(result);
        });
    },
    abortProbes(): void {
      for (const closer of probes) closer.abort();
    },
  };
}

/** A mail has no signature, HTTP headers or response body, so no missing secret or success rule may fail it. */
export const omitHttpFields = ({ signature: _, successIf: _rule, ...request }: CallbackRequest): CallbackRequest => ({
  ...request,
  headers: {},
});

/** For an `http:` URL, the connector returns a plain TCP socket. */
function toTcpUrl({ hostname, port }: SmtpRelay): HttpUrl {
  const origin = `smtp://${isIPv6(hostname) ? `[${hostname}]` : hostname}:${port}`;
  return { kind: 'http', protocol: 'http:', origin, hostname, port, path: '/' };
}

function parseMail({ url, body, executionId, scheduledAtMs }: CallbackRequest): Result<Mail, string> {
  const to = parseMailUrl(url);
  if (!to.ok) return to;
  const { subject, text } = (tryParseJson(body ?? '') ?? {}) as Readonly<Record<string, unknown>>;
  // nodemailer would treat an object as a file or a URL to read.
  if (typeof subject !== 'string' || typeof text !== 'string') return refused('the mail has no subject or no text');
  return ok({ id: executionId, dateMs: scheduledAtMs, to: to.value, subject, text });
}
