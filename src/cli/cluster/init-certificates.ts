import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import type { Machine } from './init-machines.ts';

/** A certificate and its private key, in PEM format. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** A private directory for the files of openssl, and the signal that interrupts it. */
export interface Workspace {
  readonly path: string;
  readonly signal: AbortSignal;
}

interface CertificateRequest {
  readonly subject: string;
  /** Null for a self-signed certificate. */
  readonly issuer: KeyPair | null;
  /** Counted from now. */
  readonly days: number;
  readonly extensions: readonly string[];
}

/** Twenty years. */
const CA_DAYS = 7_305;
/** Five years. */
const NATS_DAYS = 1_826;
/**
 * Apple's verifier rejects a server certificate that is valid for more than 825 days (support article HT210176). The
 * backdated day counts, and so does the time that openssl takes to start.
 */
const API_DAYS = 823;
/** Certificates are valid from a day ago, for machines whose clocks are behind. */
const BACKDATE_MS = 86_400_000;
const OPENSSL_TIMEOUT_MS = 30_000;

/** The subject is unique, so that a certificate of another cluster is reported as having an unknown issuer. */
export const createAuthority = (workspace: Workspace): Promise<KeyPair> =>
  createCertificate(workspace, {
    subject: `xcron CA ${randomBytes(4).toString('hex')}`,
    issuer: null,
    days: CA_DAYS,
    extensions: ['basicConstraints = critical, CA:TRUE, pathlen:0', 'keyUsage = critical, keyCertSign, cRLSign'],
  });

/** Serves NATS clients and both ends of a route. An older xcron.toml names it for HTTPS too. */
export const createNatsCertificate = (workspace: Workspace, machine: Machine, issuer: KeyPair): Promise<KeyPair> =>
  createCertificate(workspace, {
    subject: `xcron node ${machine.name}`,
    issuer,
    days: NATS_DAYS,
    extensions: listLeafExtensions('serverAuth, clientAuth', [machine.host]),
  });

/** Without clientAuth, its key cannot open a NATS route. */
export const createApiCertificate = (
  workspace: Workspace,
  machine: Machine,
  issuer: KeyPair,
  furtherNames: readonly string[],
): Promise<KeyPair> =>
  createCertificate(workspace, {
    subject: `xcron API ${machine.name}`,
    issuer,
    days: API_DAYS,
    extensions: listLeafExtensions('serverAuth', [machine.host, ...furtherNames]),
  });

function listLeafExtensions(usages: string, hosts: readonly string[]): readonly string[] {
  const names = [...hosts, 'localhost', '127.0.0.1'].map((host) => `${isIP(host) === 0 ? 'DNS' : 'IP'}:${host}`);
  return [
    'basicConstraints = critical, CA:FALSE',
    'keyUsage = critical, digitalSignature',
    `extendedKeyUsage = ${usages}`,
    'authorityKeyIdentifier = keyid',
    `subjectAltName = ${names.join(', ')}`,
  ];
}

/** Uses `openssl ca`, the only command that can set a start date in LibreSSL and in OpenSSL before 3.4. */
async function createCertificate(workspace: Workspace, request: CertificateRequest): Promise<KeyPair> {
  const { subject, issuer, days, extensions } = request;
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
      `default_md = sha256\ndefault_days = ${days}\nx509_extensions = extensions`,
      `[extensions]\nsubjectKeyIdentifier = hash\n${extensions.join('\n')}\n`,
    ].join('\n'),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(workspace.path, name), text, { mode: 0o600 });
  const start = `${new Date(Date.now() - BACKDATE_MS).toISOString().replace(/\D/g, '').slice(2, 14)}Z`;
  const signer = issuer === null ? '-selfsign' : '-cert issuer.pem';
  await runOpenssl(workspace, 'req -config config -new -key key.pem -out request.pem');
  await runOpenssl(
    workspace,
    `ca -config config -batch -notext ${signer} -startdate ${start} -in request.pem -out cert.pem`,
  );
  return { cert: readFileSync(join(workspace.path, 'cert.pem'), 'utf8'), key };
}

/** Returns only after openssl has exited, so that nothing writes to the workspace while it is removed. */
async function runOpenssl({ path, signal }: Workspace, args: string): Promise<void> {
  const child = spawn('openssl', args.split(' '), {
    cwd: path,
    stdio: ['ignore', 'ignore', 'pipe'],
    signal: AbortSignal.any([signal, AbortSignal.timeout(OPENSSL_TIMEOUT_MS)]),
    killSignal: 'SIGKILL',
  });
  const errors: NodeJS.ErrnoException[] = [];
  child.on('error', (error) => errors.push(error));
  const [stderr] = await Promise.all([readText(child.stderr), new Promise((resolve) => child.on('close', resolve))]);
  signal.throwIfAborted();
  if (errors[0]?.code === 'ENOENT')
    throw new Error('the certificates need the openssl command: install it, for example with "apt install openssl"');
  if (child.exitCode === 0) return;
  const reason = errors[0]?.message ?? child.signalCode ?? stderr.trim().replace(/\s+/g, ' ');
  throw new Error(`openssl failed: ${reason}`);
}
