import { X509Certificate } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createSecureContext, getCACertificates, type SecureContext, type SecureContextOptions } from 'node:tls';

/** The environment variables that OpenSSL also uses for the locations of trusted certificate authorities. */
export interface CaCertificateEnvVars {
  readonly SSL_CERT_FILE?: string | undefined;
  /** Directories, separated by colons. */
  readonly SSL_CERT_DIR?: string | undefined;
}

/**
 * The default CA bundles of Debian and most others, Red Hat, SUSE, and systems that use OpenSSL's own name. The first
 * file that exists is used.
 */
const CA_BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Creates a TLS context that trusts Node's CA certificates (built in, and NODE_EXTRA_CA_CERTS) and the system's. Node
 * uses the system store only with a startup flag. `getCACertificates('system')` reads some 300 files synchronously, so
 * it is only the fallback when none of the bundles exists.
 */
export async function createTrustedTlsContext(
  environment: CaCertificateEnvVars,
  identity: SecureContextOptions = {},
): Promise<SecureContext> {
  const nodeCertificates = getCACertificates('default');
  const known = new Set(nodeCertificates.map(stripWhitespace));
  const added = (await readSystemCertificates(environment)).filter(
    (each) => !known.has(stripWhitespace(each)) && known.add(stripWhitespace(each)),
  );
  // With nothing to add, Node reuses its existing store. Unparsable certificates are skipped, because one would
  // invalidate the whole list.
  return createSecureContext(
    added.length === 0 ? identity : { ...identity, ca: [...nodeCertificates, ...added.filter(isParsable)] },
  );
}

const stripWhitespace = (certificate: string): string => certificate.replace(/\s+/g, '');

async function readSystemCertificates({
  SSL_CERT_FILE: file,
  SSL_CERT_DIR: folders,
}: CaCertificateEnvVars): Promise<readonly string[]> {
  const texts: string[] = [];
  for (const path of file ? [file] : CA_BUNDLES) {
    const text = await readFile(path, 'latin1').catch(() => null);
    if (text === null) continue;
    texts.push(text);
    break;
  }
  for (const folder of folders ? folders.split(':') : []) {
    for (const name of await readdir(folder).catch(() => [])) {
      texts.push(await readFile(join(folder, name), 'latin1').catch(() => ''));
    }
  }
  const found = texts.flatMap((text) => text.match(CERTIFICATE) ?? []);
  return found.length > 0 ? found : getCACertificates('system');
}

function isParsable(certificate: string): boolean {
  try {
    return new X509Certificate(certificate).raw.length > 0;
  } catch {
    return false;
  }
}
