import { setTimeout as delay } from 'node:timers/promises';
import { request } from 'undici';
import { isGatewayStatus } from '../client/errors.ts';
import { parseDuration } from '../lib/text/duration.ts';
import { tryParseJson } from '../lib/text/try-parse-json.ts';
import { escapeControlCharacters } from '../lib/text/untrusted-text.ts';
import type { NodeFlags } from '../server/config/configuration.ts';
import { generateToken } from '../server/config/node-token.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from './action.ts';
import { CERTIFICATE_ERROR_CODE, causeOf, readBodyWithLimit } from './client/api-client.ts';
import type { ReceivedFrom } from './client/received.ts';
import { printUsageError } from './client/server-options.ts';
import { locateOwnNode, type OwnNode } from './serve/own-node.ts';
import { loadConfigurationOrReport } from './serve/print-problems.ts';

type WaitFlags = NodeFlags & { readonly timeout: string };

type Readiness =
  | { readonly kind: 'ready'; readonly warnings: readonly string[] }
  | { readonly kind: 'pending'; readonly reason: string; readonly warnings: readonly string[] }
  /** Waiting cannot fix this. */
  | { readonly kind: 'misconfigured'; readonly reason: string };

const POLL_INTERVAL_MS = 250;
/** The last request may outlast `--timeout`, so that the report has the node's own reason. */
const REQUEST_TIMEOUT_MS = 10_000;
const SETTINGS_HINT = "Give this command the node's settings, for example with --config FILE or XCRON_CONFIG";

/** `xcron wait`: polls /readyz of this machine's node. */
export async function runWait(flags: WaitFlags, { terminal, environment }: CommandContext): Promise<ExitCode> {
  const fail = (message: string): ExitCode => printUsageError(terminal, escapeControlCharacters(message));
  const timeoutMs = parseDuration(flags.timeout);
  if (timeoutMs === null) return fail(`--timeout is "${flags.timeout}"; allowed: a duration such as 30s or 10m`);
  // The settings of `xcron cron` are valid without a token, because its node stores one.
  const placeholder = generateToken();
  const values = loadConfigurationOrReport(flags, environment, terminal, { apiToken: placeholder })?.values;
  if (values === undefined) return EXIT_CODES.usage;
  if (values.httpPort === 0) return fail('http_port = 0 is any free port: give the port in use with --http-port');
  const node = locateOwnNode(values.apiToken === placeholder ? { ...values, apiToken: null } : values);
  if (!node.ok) return fail(node.error);
  const deadlineMs = performance.now() + timeoutMs;
  let readiness = await fetchReadiness(node.value);
  while (readiness.kind === 'pending' && performance.now() < deadlineMs) {
    await delay(POLL_INTERVAL_MS);
    readiness = await fetchReadiness(node.value);
  }
  if (readiness.kind === 'misconfigured') return fail(readiness.reason);
  for (const warning of readiness.warnings) terminal.err(`xcron: warning: ${escapeControlCharacters(warning)}`);
  if (readiness.kind === 'ready') {
    terminal.out(`the node at ${node.value.url} is ready`);
    return EXIT_CODES.done;
  }
  const reason = escapeControlCharacters(readiness.reason);
  terminal.err(`xcron: the node at ${node.value.url} is not ready after ${flags.timeout}: ${reason}`);
  return EXIT_CODES.unavailable;
}

async function fetchReadiness({ url, readToken }: OwnNode): Promise<Readiness> {
  const token = readToken();
  try {
    const { statusCode, body } = await request(`${url}/readyz`, {
      headers: token === null ? {} : { authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    return interpretResponse(url, statusCode, await readBodyWithLimit(body));
  } catch (error) {
    return interpretError(url, error);
  }
}

function interpretResponse(url: string, status: number, text: string): Readiness {
  const health = (tryParseJson(text) ?? {}) as ReceivedFrom<'readReadiness'>;
  const warnings = Array.isArray(health.warnings) ? health.warnings.map(String) : [];
  if (health.ready === true) return { kind: 'ready', warnings };
  if (health.ready === false) return { kind: 'pending', reason: String(health.reason), warnings };
  const reason = `${url}/readyz responded with status ${status}`;
  // A proxy responds like this until the node listens, and so does a node that is closing its port.
  if (isGatewayStatus(status)) return { kind: 'pending', reason, warnings };
  const cause = status === 400 && url.startsWith('http:') ? 'as a node that serves HTTPS does' : 'unlike a node';
  return { kind: 'misconfigured', reason: `${reason}, ${cause}. ${SETTINGS_HINT}` };
}

function interpretError(url: string, error: unknown): Readiness {
  const { code, reason } = causeOf(error);
  if (CERTIFICATE_ERROR_CODE.test(code))
    return {
      kind: 'misconfigured',
      reason: `the certificate of ${url} is not trusted (${reason}). It must be valid and name this host, and a private CA must be in NODE_EXTRA_CA_CERTS`,
    };
  if (code.startsWith('ERR_SSL_'))
    return { kind: 'misconfigured', reason: `the TLS handshake with ${url} failed (${code}). ${SETTINGS_HINT}` };
  return { kind: 'pending', reason, warnings: [] };
}
