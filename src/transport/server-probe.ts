import { once } from 'node:events';
import net from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import tls from 'node:tls';
import { CONNECT_BUSY_MS_MIN, CONNECT_TIMEOUT_MS, CONNECT_TIMEOUT_MS_MAX, PROBE_LOOKUP_TIMEOUT_MS } from './limits.ts';
import { extractServerHost, type NatsSecrets } from './nats-access.ts';
import { resolveServer } from './server-lookup.ts';

export type ProbeResult =
  | { readonly kind: 'unreachable' | 'noHandshake' | 'untrusted'; readonly code: string | undefined }
  /** `name` is the node that a certificate from the trusted CA was issued to. Null without TLS. */
  | { readonly kind: 'open' | 'wrongHost'; readonly name: string | null };

/**
 * Connects to a port of a NATS server and reads its certificate, which must name `certifiedHost`. It sends nothing but
 * the TLS handshake.
 */
export async function probeServer(
  url: URL,
  secrets: NatsSecrets['tls'],
  tlsFirst: boolean,
  certifiedHost = extractServerHost(url.href),
): Promise<ProbeResult> {
  const host = extractServerHost(url.href);
  const resolved = await Promise.race([
    resolveServer(host).catch(({ code }: NodeJS.ErrnoException) => ({ code })),
    delay(PROBE_LOOKUP_TIMEOUT_MS, { code: 'EAI_AGAIN' }, { ref: false }),
  ]);
  if ('code' in resolved) return { kind: 'unreachable', code: resolved.code };
  const lookup: net.LookupFunction = (_host, _options, done) => setImmediate(done, null, [...resolved.addresses]);
  const target = { host, port: Number(url.port), lookup, autoSelectFamily: true };
  const loopAtStart = performance.eventLoopUtilization();
  const signal = AbortSignal.timeout(CONNECT_TIMEOUT_MS);
  const result = await probeOnce(target, secrets, tlsFirst, certifiedHost, signal);
  if (!signal.aborted || performance.eventLoopUtilization(loopAtStart).active < CONNECT_BUSY_MS_MIN) return result;
  // This node may be short of CPU, so the timeout says nothing about the server.
  return probeOnce(target, secrets, tlsFirst, certifiedHost, AbortSignal.timeout(CONNECT_TIMEOUT_MS_MAX));
}

async function probeOnce(
  target: net.TcpNetConnectOpts,
  secrets: NatsSecrets['tls'],
  tlsFirst: boolean,
  certifiedHost: string,
  signal: AbortSignal,
): Promise<ProbeResult> {
  let kind: 'unreachable' | 'noHandshake' = 'unreachable';
  try {
    const socket = net
      .connect({ ...target, signal })
      .on('error', () => {})
      .unref();
    await once(socket, 'connect', { signal });
    if (secrets === null) return { kind: 'open', name: null };
    kind = 'noHandshake';
    if (!tlsFirst) await once(socket, 'data', { signal });
    // The result of the verification is read below.
    const secure = tls
      .connect({ ...secrets, socket, host: certifiedHost, rejectUnauthorized: false })
      .on('error', () => {});
    await once(secure, 'secureConnect', { signal });
    const name = String(secure.getPeerCertificate().subject?.CN ?? '').replace(/^xcron node /, '');
    // After an abrupt close, the server would log a failed handshake.
    secure.resume().end();
    if (secure.authorized) return { kind: 'open', name };
    const code = String(secure.authorizationError);
    return code === 'ERR_TLS_CERT_ALTNAME_INVALID' ? { kind: 'wrongHost', name } : { kind: 'untrusted', code };
  } catch (error) {
    return { kind, code: (error as NodeJS.ErrnoException).code };
  }
}
