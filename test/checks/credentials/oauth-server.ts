import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createTempDir } from '../../bench/own-servers.ts';
import { portOf } from '../../harness/ports.ts';
import { cleanEnvironment } from '../clean-environment.ts';

const PACKAGE = 'oidc-provider@9.16.1';
export const TOKEN_LIFETIME_SECONDS = 20;
/** Its tokens last an hour, so that none is renewed while a slow machine sends a herd. */
export const HERD_CLIENT_ID = 'herd';
const SCOPE = 'invoices';

interface Provider {
  callback(): RequestListener;
  readonly ClientCredentials: {
    find(token: string): Promise<{ readonly isExpired: boolean; readonly scope?: string } | undefined>;
  };
}

export interface OAuthServer {
  readonly url: string;
  readonly clientSecret: string;
  countTokenRequests(): number;
}

/** Serves `oidc-provider` at /token. Every other path is a resource that requires one of its unexpired tokens. */
export async function startOAuthServer(cleanup: AsyncDisposableStack, issuer: string): Promise<OAuthServer> {
  // These characters must be form-encoded in Basic credentials (RFC 6749 §2.3.1).
  const clientSecret = `+%:/${randomUUID()}`;
  const provider = installProvider(createTempDir(cleanup, 'oidc'), issuer, clientSecret);
  const issueToken = provider.callback();
  let tokenRequests = 0;
  const server = createServer(async (request, response) => {
    if (request.url === '/token') {
      tokenRequests += 1;
      return issueToken(request, response);
    }
    const [, bearer = ''] = /^Bearer (.+)$/.exec(request.headers.authorization ?? '') ?? [];
    const token = await provider.ClientCredentials.find(bearer);
    response.writeHead(token?.isExpired === false && token.scope === SCOPE ? 200 : 401).end();
  });
  await once(cleanup.use(server).listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${portOf(server)}`, clientSecret, countTokenRequests: () => tokenRequests };
}

function installProvider(directory: string, issuer: string, clientSecret: string): Provider {
  const flags = ['--prefix', directory, '--no-audit', '--no-fund', '--prefer-offline', '--ignore-scripts'];
  execFileSync('npm', ['install', ...flags, PACKAGE], { env: cleanEnvironment() });
  const installed = createRequire(join(directory, 'package.json'))('oidc-provider');
  const grant = { grant_types: ['client_credentials'], redirect_uris: [], response_types: [] };
  return new installed.default(issuer, {
    clients: ['xcron', HERD_CLIENT_ID].map((id) => ({ client_id: id, client_secret: clientSecret, ...grant })),
    features: { clientCredentials: { enabled: true }, devInteractions: { enabled: false } },
    scopes: [SCOPE],
    ttl: {
      ClientCredentials: (_: unknown, token: { clientId: string }) =>
        token.clientId === HERD_CLIENT_ID ? 3_600 : TOKEN_LIFETIME_SECONDS,
    },
    clockTolerance: 0,
  });
}
