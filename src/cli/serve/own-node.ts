import { join } from 'node:path';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { readStoredToken, TOKEN_FILE_NAME } from '../../server/config/node-token.ts';
import { findOwnNodeUrl } from '../../server/config/own-node-url.ts';
import type { SettingValues } from '../../server/config/settings.ts';
import { trustOwnIssuer } from './own-issuer.ts';

/** How a command reaches the node on its own machine. */
export interface OwnNode {
  /** Includes the base path. */
  readonly url: string;
  /** Reads the token anew on each call, because an embedded node stores one only when it starts. */
  readToken(): string | null;
}

/** Takes the address and the token from the node's settings, and makes this process trust the node's CA. */
export function locateOwnNode(values: SettingValues): Result<OwnNode, string> {
  try {
    trustOwnIssuer(values);
  } catch (error) {
    return refused(`the node's certificates cannot be read: ${(error as Error).message}`);
  }
  return ok({
    url: findOwnNodeUrl(values),
    readToken: () => values.apiToken ?? readStoredToken(join(values.dataDir, TOKEN_FILE_NAME)),
  });
}
