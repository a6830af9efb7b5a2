import { randomBytes, X509Certificate } from 'node:crypto';
import { lstatSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { nkeys } from 'nats';
import { createTempDir } from '../../recovery/offline-commands.ts';
import { readSmallTextFile } from '../../server/config/read-text-file.ts';
import { SETTINGS } from '../../server/config/settings.ts';
import { shellQuote } from '../../text/shell-quote.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { EXIT_CODES, type ExitCode } from '../action.ts';
import { printUsageError } from '../client/server-options.ts';
import type { Terminal } from '../terminal.ts';
import { createAuthority, createNodeCertificate } from './init-certificates.ts';
import { OPERATOR, PORTS, parseMachines } from './init-machines.ts';
import {
  type ClusterPlan,
  formatNatsSettings,
  formatNodeSettings,
  formatOperatorVariables,
  SUBJECT_PREFIX,
} from './init-templates.ts';

export interface InitOptions {
  readonly dir: string;
  /** The operator's folder of an earlier run, whose CA and secrets are kept. */
  readonly from?: string;
  readonly plainHttp?: true;
}

/** The text of each file, by folder and file name. */
type Folders = ReadonlyMap<string, Readonly<Record<string, string>>>;

const generateSecret = (): string => randomBytes(32).toString('hex');

/** Runs `xcron cluster init`, which writes either all folders or none. */
export function initCluster(args: readonly string[], options: InitOptions, terminal: Terminal): ExitCode {
  const machines = parseMachines(args);
  if (!machines.ok) return printUsageError(terminal, machines.error);
  const plan: ClusterPlan = { machines: machines.value, scheme: options.plainHttp ? 'http' : 'https' };
  const paths = [...plan.machines.map(({ name }) => name), OPERATOR].map((name) => join(options.dir, name));
  try {
    const existing = paths.find((path) => lstatSync(path, { throwIfNoEntry: false }));
    if (existing !== undefined) throw new Error(`${existing} already exists: choose another directory with --dir`);
    mkdirSync(options.dir, { recursive: true, mode: 0o700 });
    const scratch = createTempDir(join(options.dir, '.xcron-init-'));
    try {
      const folders = generateFolders(plan, options, scratch.path);
      const nextSteps = formatNextSteps(plan, options, folders);
      writeFolders(folders, scratch.path, options.dir);
      for (const line of nextSteps.split('\n')) terminal.out(escapeControlCharacters(line));
    } finally {
      scratch.remove();
    }
    return EXIT_CODES.done;
  } catch (error) {
    return printUsageError(terminal, `no folder was written: ${escapeControlCharacters((error as Error).message)}`);
  }
}

function generateFolders(plan: ClusterPlan, { dir, from }: InitOptions, scratch: string): Folders {
  const readKept = (file: string, isValid: (text: string) => unknown): string | undefined => {
    if (from === undefined) return undefined;
    const text = readSmallTextFile(join(from, file))?.trim();
    if (text !== undefined && isValid(text)) return text;
    throw new Error(
      `${join(from, file)} is missing or damaged: --from needs the operator folder of an init with the same names`,
    );
  };
  const cert = readKept('ca.pem', (text) => text.includes('-----END CERTIFICATE-----'));
  const key = readKept('ca-key.pem', (text) => text.includes('PRIVATE KEY-----'));
  const authority = cert && key ? { cert, key } : createAuthority(scratch);
  const shared = {
    'ca.pem': authority.cert,
    'api-token': readKept('api-token', SETTINGS.apiToken.read) ?? generateSecret(),
    'cluster-secret': readKept('cluster-secret', SETTINGS.clusterSecret.read) ?? generateSecret(),
  };
  const loadSeed = (file: string): string =>
    readKept(file, SETTINGS.natsSeed.read) ?? Buffer.from(nkeys.createUser().getSeed()).toString();
  const nodes = plan.machines.map((machine) => ({ ...machine, seed: loadSeed(`nats-seed-${machine.name}`) }));
  const operator = { name: OPERATOR, seed: loadSeed('nats-seed') };
  const publicKeys = new Map<string, string>(
    [...nodes, operator].map(({ name, seed }) => [name, nkeys.fromSeed(Buffer.from(seed)).getPublicKey()]),
  );
  const folders = new Map<string, Record<string, string>>();
  for (const node of nodes) {
    const own = createNodeCertificate(scratch, node, authority);
    folders.set(node.name, {
      ...shared,
      'xcron.toml': formatNodeSettings(node, plan),
      'nats-server.conf': formatNatsSettings(node, plan, publicKeys),
      'cert.pem': own.cert,
      'key.pem': own.key,
      'nats-seed': node.seed,
    });
  }
  return folders.set(OPERATOR, {
    ...shared,
    ...Object.fromEntries(nodes.map(({ name, seed }) => [`nats-seed-${name}`, seed])),
    'ca-key.pem': authority.key,
    'nats-seed': operator.seed,
    env: formatOperatorVariables(plan, resolve(dir, OPERATOR)),
  });
}

/** Completes all folders before it moves the first into place. A rename never replaces a folder that has files. */
function writeFolders(folders: Folders, scratch: string, dir: string): void {
  const staged = join(scratch, 'folders');
  for (const [folder, files] of folders) {
    mkdirSync(join(staged, folder), { recursive: true, mode: 0o700 });
    for (const [file, text] of Object.entries(files))
      writeFileSync(join(staged, folder, file), `${text.trimEnd()}\n`, { mode: 0o600, flush: true });
  }
  const moved: string[] = [];
  try {
    for (const folder of folders.keys()) {
      renameSync(join(staged, folder), join(dir, folder));
      moved.push(folder);
    }
  } catch (error) {
    for (const folder of moved) renameSync(join(dir, folder), join(staged, folder));
    throw error;
  }
}

function formatNextSteps({ machines, scheme }: ClusterPlan, { dir }: InitOptions, folders: Folders): string {
  const certificates = [...folders.values()].map((files) => files['cert.pem'] ?? files['ca.pem'] ?? '');
  const expiryMs = Math.min(...certificates.map((pem) => new X509Certificate(pem).validToDate.getTime()));
  return `\
Wrote ${[...folders.keys()].map((folder) => `${folder}/`).join(', ')} in ${resolve(dir)}

1. Open these TCP ports between the machines, and the first also to your clients:
     ${PORTS.api} (API, ${scheme === 'https' ? 'HTTPS' : 'plain HTTP: tokens are not encrypted'}), ${PORTS.nats} (NATS clients, TLS), ${PORTS.routes} (NATS routes, TLS)
2. Copy each folder to its machine, install nats-server there, and start the node:
${machines.map(({ name, host }) => `     xcron serve --config ${name}/xcron.toml    # on ${host}`).join('\n')}
3. In another shell, check the cluster and move its leadership:
     . ${shellQuote(resolve(dir, OPERATOR, 'env'))}
     xcron cluster status
     nats request ${SUBJECT_PREFIX}.ops.admin.transfer '{}'

All nodes share api-token and cluster-secret. Keep ${OPERATOR}/ safe and off the nodes: it has the CA's key.
The certificates expire on ${new Date(expiryMs).toISOString().slice(0, 10)}. Renew them with --from: see docs/high-availability.md.`;
}
