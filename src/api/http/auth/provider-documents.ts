import { get as httpGet, type IncomingMessage } from 'node:http';
import { get as httpsGet } from 'node:https';
import type { SecureContext } from 'node:tls';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { PROVIDER_RESPONSE_BYTES_MAX, PROVIDER_TIMEOUT_MS } from '../limits.ts';
import type { SingleSignOn } from './single-sign-on.ts';

/** The requests to the identity provider. Redirects are not followed, because one could leave HTTPS. */

type ProviderDocument = Readonly<Record<string, unknown>>;

const ISSUER_SHOWN_CHARS_MAX = 200;

/** Returns the provider's JSON Web Key Set, or why it cannot be read. */
export async function fetchKeySet(options: SingleSignOn): Promise<Result<ProviderDocument, string>> {
  const url = options.keysUrl === null ? await discoverKeysUrl(options) : ok(options.keysUrl);
  return url.ok ? fetchDocument(url.value, options) : url;
}

/** OpenID Connect Discovery §4. By §4.3, the document must name exactly the issuer for which it was requested. */
async function discoverKeysUrl(options: SingleSignOn): Promise<Result<string, string>> {
  const { issuer } = options;
  const url = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const document = await fetchDocument(url, options);
  if (!document.ok) return document;
  const { issuer: named = null, jwks_uri: keysUri } = document.value;
  if (named !== issuer) {
    const shown = JSON.stringify(named).slice(0, ISSUER_SHOWN_CHARS_MAX);
    return refused(`${url}: it names the issuer ${shown}, which differs from oidc_issuer`);
  }
  const keysUrl = typeof keysUri === 'string' ? URL.parse(keysUri) : null;
  // The settings allow an issuer without HTTPS only on loopback.
  if (keysUrl?.protocol === 'https:' || keysUrl?.origin === new URL(issuer).origin) return ok(keysUrl.href);
  return refused(`${url}: its jwks_uri is not an https URL`);
}

async function fetchDocument(
  url: string,
  { clock, createTlsContext }: SingleSignOn,
): Promise<Result<ProviderDocument, string>> {
  const timeout = new AbortController();
  const timer = clock.setTimer(PROVIDER_TIMEOUT_MS, () => timeout.abort());
  try {
    const secureContext = url.startsWith('https:') ? await createTlsContext() : undefined;
    const document = await readDocument(await sendRequest(url, secureContext, timeout.signal));
    return document.ok ? document : refused(`${url}: ${document.error}`);
  } catch (error) {
    if (timeout.signal.aborted) return refused(`${url}: no complete response within ${PROVIDER_TIMEOUT_MS} ms`);
    // If a host has several addresses, the error is an AggregateError without a message.
    const { message, code } = error as NodeJS.ErrnoException;
    return refused(`${url}: ${message || code}`);
  } finally {
    timer.cancel();
  }
}

function sendRequest(
  url: string,
  secureContext: SecureContext | undefined,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const get = secureContext === undefined ? httpGet : httpsGet;
    const headers = { accept: 'application/json', 'user-agent': 'xcron' };
    const options = { signal, headers, secureContext };
    get(url, options, resolve).on('error', reject);
  });
}

async function readDocument(response: IncomingMessage): Promise<Result<ProviderDocument, string>> {
  if (response.statusCode !== 200) {
    response.destroy();
    return refused(`the status is ${response.statusCode}`);
  }
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > PROVIDER_RESPONSE_BYTES_MAX)
      return refused(`the response has more than ${PROVIDER_RESPONSE_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  const document = parseObject(Buffer.concat(chunks).toString());
  return document === null ? refused('the response is not a JSON object') : ok(document);
}

function parseObject(text: string): ProviderDocument | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' ? (value as ProviderDocument | null) : null;
  } catch {
    return null;
  }
}
