import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import type { SettingValues } from '../../server/config/settings.ts';

/**
 * Lets a command verify its machine's node, if the CA for NATS has also issued the certificate for HTTPS, as with
 * `xcron cluster init`. The effect is that of NODE_EXTRA_CA_CERTS, which cannot be set in a running process.
 */
export function trustOwnIssuer({ tlsCert, natsCaFile, natsServerConfig }: SettingValues): void {
  if (natsServerConfig === null || tlsCert === null || natsCaFile === null) return;
  // A pipe can be read only once, and the node has done that.
  if (![tlsCert, natsCaFile].every((path) => statSync(path).isFile())) return;
  const issuer = new X509Certificate(readFileSync(natsCaFile));
  if (new X509Certificate(readFileSync(tlsCert)).verify(issuer.publicKey))
    setDefaultCACertificates([...getCACertificates('default'), issuer.toString()]);
}
