import type { SecureContext } from 'node:tls';
import type { Logger } from 'pino';
import type { SingleSignOn } from '../api/http/auth/single-sign-on.ts';
import { systemClock } from '../lib/base/clock.ts';
import { createTrustedTlsContext } from '../node/delivery/http/connections/ca-certificates.ts';
import { parseGroupGrant } from '../tasks/access/group-grants.ts';
import type { SettingValues } from './config/settings.ts';

/** Returns the options of single sign-on, or null if it is off. The provider needs a CA that callbacks trust. */
export function configureSingleSignOn(values: SettingValues, log: Logger): SingleSignOn | null {
  if (values.oidcIssuer === null) return null;
  let tlsContext: Promise<SecureContext> | undefined;
  return {
    issuer: values.oidcIssuer,
    audiences: values.oidcAudience,
    keysUrl: values.oidcKeysUrl,
    header: values.oidcHeader?.toLowerCase() ?? null,
    nameClaim: values.oidcNameClaim,
    groupsClaim: values.oidcGroupsClaim,
    grants: values.oidcGrants.flatMap((text) => parseGroupGrant(text) ?? []),
    clock: systemClock,
    createTlsContext() {
      tlsContext ??= createTrustedTlsContext(process.env);
      return tlsContext;
    },
    onUnreachable: (why) => log.warn({ why }, 'the keys of the identity provider cannot be read'),
  };
}
