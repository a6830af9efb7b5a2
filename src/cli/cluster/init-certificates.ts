import { spawnSync } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import type { Machine } from './init-machines.ts';

/** A certificate and its private key, in PEM format. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

const CA_DAYS = 7_305;
const NODE_DAYS = 1_826;
/** Certificates are valid from a day ago, for machines whose clocks are behind. */
const BACKDATE_MS = 86_400_000;
const OPENSSL_TIMEOUT_MS = 30_000;

/** The subject is unique, so that a certificate of another cluster is reported as having an unknown issuer. */
export const createAuthority = (scratch: string): KeyPair =>
  createCertificate(scratch, `xcron CA ${randomBytes(4).toString('hex')}`, null, [
    'basicConstraints = critical, CA:TRUE, pathlen:0',
    'keyUsage = critical, keyCertSign, cRLSign',
  ]);

/** One certificate serves HTTPS, NATS clients, and both ends of a NATS route. */
export const createNodeCertificate = (scratch: string, { name, host }: Machine, authority: KeyPair): KeyPair =>
  createCertificate(scratch, `xcron node ${name}`, authority, [
    'basicConstraints = critical, CA:FALSE',
    'keyUsage = critical, digitalSignature',
    'extendedKeyUsage = serverAuth, clientAuth',
    'authorityKeyIdentifier = keyid',
    `subjectAltName = ${isIP(host) === 0 ? 'DNS' : 'IP'}:${host}, DNS:localhost, IP:127.0.0.1`,
  ]);

/** Uses `openssl ca`, the only command that can set a start date in LibreSSL and in OpenSSL before 3.4. */
function createCertificate(scratch: string, subject: string, issuer: KeyPair | null, extensions: string[]): KeyPair {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const files = {
    'key.pem': key,
    'issuer-key.pem': issuer?.key ?? key,
    'issuer.pem': issuer?.cert ?? '',
    index: '',
    serial: `01${randomBytes(16).toString('hex')}\n`,
    config: [
      `[req]\nprompt = no\ndistinguished_name = subject\n[subject]\nCN = ${subject}`,
      '[ca]\ndefault_ca = issuer\n[policy]\ncommonName = supplied',
      '[issuer]\ndatabase = index\nserial = serial\nnew_certs_dir = .\nprivate_key = issuer-key.pem\npolicy = policy',
      `default_md = sha256\ndefault_days = ${issuer === null ? CA_DAYS : NODE_DAYS}\nx509_extensions = extensions`,
      `[extensions]\nsubjectKeyIdentifier = hash\n${extensions.join('\n')}\n`,
    ].join('\n'),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(scratch, name), text, { mode: 0o600 });
  const start = `${new Date(Date.now() - BACKDATE_MS).toISOString().replace(/\D/g, '').slice(2, 14)}Z`;
  const signer = issuer === null ? '-selfsign' : '-cert issuer.pem';
  runOpenssl(scratch, 'req -config config -new -key key.pem -out request.pem');
  runOpenssl(scratch, `ca -config config -batch -notext ${signer} -startdate ${start} -in request.pem -out cert.pem`);
  return { cert: readFileSync(join(scratch, 'cert.pem'), 'utf8'), key };
}

function runOpenssl(cwd: string, args: string): void {
  const { error, status, stderr } = spawnSync('openssl', args.split(' '), { cwd, timeout: OPENSSL_TIMEOUT_MS });
  if (error !== undefined && 'code' in error && error.code === 'ENOENT')
    throw new Error('the certificates need the openssl command: install it, for example with "apt install openssl"');
  if (status !== 0) throw new Error(`openssl failed: ${error?.message ?? String(stderr).trim().replace(/\s+/g, ' ')}`);
}
