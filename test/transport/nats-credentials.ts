import { nkeys } from 'nats';

/**
 * Generates NATS credentials like those that an operator would create with the NATS tools. They are generated per test
 * run, so that the repository contains no keys.
 */
type KeyPair = ReturnType<typeof nkeys.createUser>;
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const base64url = (text: string): string => Buffer.from(text).toString('base64url');

export function createUserSeed(): { readonly publicKey: string; readonly seed: string } {
  const user = nkeys.createUser();
  return { publicKey: user.getPublicKey(), seed: textOf(user.getSeed()) };
}

/** Creates a JSON Web Token signed the way NATS signs them (ed25519-nkey). */
function signJwt(issuer: KeyPair, subject: string, nats: Readonly<Record<string, unknown>>, exp?: number): string {
  const header = base64url(JSON.stringify({ typ: 'JWT', alg: 'ed25519-nkey' }));
  const iat = Math.floor(Date.now() / 1_000);
  const claims = { jti: `${subject}-${iat}`, iat, iss: issuer.getPublicKey(), name: subject, sub: subject, exp, nats };
  const signed = `${header}.${base64url(JSON.stringify(claims))}`;
  return `${signed}.${Buffer.from(issuer.sign(new TextEncoder().encode(signed))).toString('base64url')}`;
}

const UNLIMITED = { subs: -1, conn: -1, leaf: -1, imports: -1, exports: -1, data: -1, payload: -1, wildcards: true };

/** Creates a server configuration with one account, and the `.creds` file of a user in that account. */
export function createOperatorModeConfig(): {
  readonly configuration: string;
  readonly creds: string;
  /** Creates the `.creds` file of another user, which expires at the given Unix time. */
  readonly issueCreds: (expiresAt?: number) => string;
} {
  const operator = nkeys.createOperator();
  const account = nkeys.createAccount();
  const operatorJwt = signJwt(operator, operator.getPublicKey(), { type: 'operator', version: 2 });
  const accountJwt = signJwt(operator, account.getPublicKey(), { type: 'account', version: 2, limits: UNLIMITED });
  function issueCreds(expiresAt?: number): string {
    const user = nkeys.createUser();
    const claims = { type: 'user', version: 2, subs: -1, data: -1, payload: -1 };
    return [
      '-----BEGIN NATS USER JWT-----',
      signJwt(account, user.getPublicKey(), claims, expiresAt),
      '------END NATS USER JWT------',
      '',
      '-----BEGIN USER NKEY SEED-----',
      textOf(user.getSeed()),
      '------END USER NKEY SEED------',
      '',
    ].join('\n');
  }
  return {
    configuration: [
      `operator: ${operatorJwt}`,
      'resolver: MEMORY',
      `resolver_preload: { ${account.getPublicKey()}: ${accountJwt} }`,
      '',
    ].join('\n'),
    creds: issueCreds(),
    issueCreds,
  };
}
