import { randomBytes, X509Certificate } from 'node:crypto';
import { lstatSync, mkdirSync, renameSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { nkeys } from 'nats';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { withTempDir } from '../../node/recovery/offline-commands.ts';
import { EXIT_CODES, type ExitCode } from '../action.ts';
import { printUsageError } from '../client/server-options.ts';
import { waitForStopSignal } from '../process-exit.ts';
import type { Terminal } from '../terminal.ts';
import { createApiCertificate, createAuthority, createNatsCertificate, type Workspace } from './init-certificates.ts';
import { OPERATOR, parseApiNames, parseMachines, splitLists } from './init-machines.ts';
import { formatNextSteps } from './init-next-steps.ts';
import {
  API_NAMES_FILE,
  compareNames,
  HOSTS_FILE,
  NODE_SEED_PREFIX,
  type OperatorFolder,
  readOperatorFolder,
} from './init-operator-folder.ts';
import { type ClusterPlan, formatNatsSettings, formatNodeSettings, formatOperatorVariables } from './init-templates.ts';

export interface InitOptions {
  readonly dir: string;
  /** The operator's folder of an earlier run, whose CA and secrets are kept. So are its API names, by default. */
  readonly from?: string;
  readonly worker?: readonly string[];
  readonly add?: readonly string[];
  readonly apiName?: readonly string[];
  readonly plainHttp?: true;
}

/** The text of each file, by folder and file name. */
type Folders = ReadonlyMap<string, Readonly<Record<string, string>>>;

const generateSecret = (): string => randomBytes(32).toString('hex');
const generateSeed = (): string => Buffer.from(nkeys.createUser().getSeed()).toString();

/** Runs `xcron cluster init`, which writes either all folders or none. */
export async function initCluster(
  args: readonly string[],
  options: InitOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const machines = parseMachines(args, options.worker);
  if (!machines.ok) return printUsageError(terminal, machines.error);
  const { dir, from } = options;
  const interruption = new AbortController();
  void waitForStopSignal().then((signal) => interruption.abort(new Error(`interrupted by ${signal}`)));
  try {
    const kept = from === undefined ? null : readOperatorFolder(from);
    const change = compareNames(kept, machines.value, splitLists(options.add ?? []));
    const apiNames = parseApiNames(options.apiName ?? kept?.apiNames ?? []);
    if (!apiNames.ok) throw new Error(apiNames.error);
    const scheme = options.plainHttp ? 'http' : 'https';
    const plan: ClusterPlan = { machines: machines.value, scheme, apiNames: apiNames.value };
    const paths = [...plan.machines.map(({ name }) => name), OPERATOR].map((name) => join(dir, name));
    const existing = paths.find((path) => lstatSync(path, { throwIfNoEntry: false }));
    if (existing !== undefined) throw new Error(`${existing} already exists: choose another directory with --dir`);
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    await withTempDir(join(dir, '.xcron-init-'), async (path) => {
      const workspace = { path, signal: interruption.signal };
      const folders = await generateFolders(plan, kept, dir, workspace);
      const nextSteps = formatNextSteps(plan, change, dir, findFirstExpiry(plan, folders));
      await writeFolders(folders, workspace, dir);
      for (const line of nextSteps.split('\n')) terminal.out(escapeControlCharacters(line));
    });
    return EXIT_CODES.done;
  } catch (error) {
    return printUsageError(terminal, `no folder was written: ${escapeControlCharacters((error as Error).message)}`);
  }
}

/**
 * Each folder has its own NATS login, `nats-seed`. The operator's folder also has a copy of each node's, whereas
 * `nats-server.conf` has only the public keys.
 */
async function generateFolders(
  plan: ClusterPlan,
  kept: OperatorFolder | null,
  dir: string,
  workspace: Workspace,
): Promise<Folders> {
  const authority = kept?.authority ?? (await createAuthority(workspace));
  const shared = {
    'ca.pem': authority.cert,
    'api-token': kept?.apiToken ?? generateSecret(),
    'cluster-secret': kept?.clusterSecret ?? generateSecret(),
  };
  const nodes = plan.machines.map((one) => ({ ...one, seed: kept?.nodeSeeds.get(one.name) ?? generateSeed() }));
  const operator = { name: OPERATOR, seed: kept?.operatorSeed ?? generateSeed() };
  const publicKeys = new Map<string, string>(
    [...nodes, operator].map(({ name, seed }) => [name, nkeys.fromSeed(Buffer.from(seed)).getPublicKey()]),
  );
  const folders = new Map<string, Record<string, string>>();
  for (const node of nodes) {
    const nats = await createNatsCertificate(workspace, node, authority);
    // Also with --plain-http, so that a renewal replaces whichever pair the node's xcron.toml names.
    const api = await createApiCertificate(workspace, node, authority, plan.apiNames);
    folders.set(node.name, {
      ...shared,
      'xcron.toml': formatNodeSettings(node, plan),
      'nats-server.conf': formatNatsSettings(node, plan, publicKeys),
      'cert.pem': nats.cert,
      'key.pem': nats.key,
      'api-cert.pem': api.cert,
      'api-key.pem': api.key,
      'nats-seed': node.seed,
    });
  }
  return folders.set(OPERATOR, {
    ...shared,
    ...Object.fromEntries(nodes.map(({ name, seed }) => [`${NODE_SEED_PREFIX}${name}`, seed])),
    'ca-key.pem': authority.key,
    'nats-seed': operator.seed,
    [API_NAMES_FILE]: plan.apiNames.join('\n'),
    [HOSTS_FILE]: nodes.map(({ name, host }) => `${name}=${host}`).join('\n'),
    env: formatOperatorVariables(plan, [resolve(dir, OPERATOR), ...(kept === null ? [] : [resolve(kept.path)])]),
  });
}

/** Completes all folders before it moves the first into place. A rename never replaces a folder that has files. */
async function writeFolders(folders: Folders, workspace: Workspace, dir: string): Promise<void> {
  const staged = join(workspace.path, 'folders');
  for (const [folder, files] of folders) {
    mkdirSync(join(staged, folder), { recursive: true, mode: 0o700 });
    for (const [file, text] of Object.entries(files))
      await writeFile(join(staged, folder, file), `${text.trimEnd()}\n`, { mode: 0o600, flush: true });
  }
  workspace.signal.throwIfAborted();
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

function findFirstExpiry({ scheme }: ClusterPlan, folders: Folders): Date {
  const inUse = ['ca.pem', 'cert.pem', ...(scheme === 'https' ? ['api-cert.pem'] : [])];
  const certificates = [...folders.values()].flatMap((files) => inUse.flatMap((file) => files[file] ?? []));
  return new Date(Math.min(...certificates.map((pem) => new X509Certificate(pem).validToDate.getTime())));
}
