import { createPrivateKey, type X509Certificate } from 'node:crypto';
import { basename, dirname, join, resolve } from 'node:path';
import { isValidForHost } from '../api/http/connections/certificates.ts';
import { extractUrlHost } from './config/configuration-rules.ts';
import type { SettingValues } from './config/settings.ts';
import { findAdvertisedHost, isComplete, parseChain, readText, stripComments } from './nats-server-files.ts';

const NATS_FILES = ['nats-server.conf', 'ca.pem', 'cert.pem', 'key.pem', 'nats-seed'] as const;
export type NatsFileTexts = Readonly<Record<(typeof NATS_FILES)[number], string>>;
type FileSettings = Pick<SettingValues, 'natsServerConfig' | 'natsUrl' | 'tlsCert' | 'tlsKey'>;

/** What new files must agree with. Only a restart of the process changes it. */
interface NodeIdentity {
  readonly authorities: readonly X509Certificate[];
  readonly host: string;
  readonly seed: string;
  readonly publicKey: string;
}

interface Refusal {
  readonly kind: 'foreign' | 'incomplete';
  readonly why: string;
}

/** How long a refusal must last before it is a warning. Incomplete files are probably still being copied. */
const WARN_AFTER_MS = { foreign: 1_000, incomplete: 30_000 };

const foreign = (why: string): Refusal => ({ kind: 'foreign', why });
const incomplete = (why: string): Refusal => ({ kind: 'incomplete', why });
const isFromInit = ({ issuer }: X509Certificate): boolean => issuer.startsWith('CN=xcron CA');
const isIssuedBy = (leaf: X509Certificate, authorities: readonly X509Certificate[]): boolean =>
  authorities.some(({ publicKey }) => leaf.verify(publicKey));
const readNatsFiles = (folder: string): NatsFileTexts =>
  Object.fromEntries(NATS_FILES.map((name) => [name, readText(join(folder, name))])) as NatsFileTexts;

/**
 * The files of a node from `xcron cluster init`. Its NATS server, its NATS client and its API load new ones only if
 * they come from the CA in use, keep the node's login, and name its host.
 */
export class InitFiles {
  /** What the NATS server has loaded. The NATS client uses the same. */
  inUse: NatsFileTexts;
  readonly #folder: string;
  readonly #identity: NodeIdentity;
  readonly #settings: FileSettings;
  #pending: { readonly why: string; readonly sinceMs: number } | null = null;
  #warning: string | null = null;

  /** Returns null if the files are not from `init`, or already break the rule, so that there is nothing to keep. */
  static async open(settings: FileSettings): Promise<InitFiles | null> {
    const { natsServerConfig: config, natsUrl } = settings;
    if (config === null || basename(config) !== 'nats-server.conf') return null;
    const folder = dirname(resolve(config));
    const texts = readNatsFiles(folder);
    const authorities = parseChain(texts['ca.pem']);
    const host = findAdvertisedHost(stripComments(texts['nats-server.conf']));
    if (!host || !authorities.some(isFromInit) || !natsUrl.map(extractUrlHost).includes(host)) return null;
    // Imported lazily, because a single node does not need the NATS client.
    const { derivePublicKey } = await import('../node/cluster/nats-connection.ts');
    const seed = texts['nats-seed'].trim();
    const publicKey = derivePublicKey(seed);
    if (publicKey === null) return null;
    const identity = { authorities, host, seed, publicKey };
    return checkNatsFiles(texts, identity) === null ? new InitFiles(folder, texts, identity, settings) : null;
  }

  private constructor(folder: string, texts: NatsFileTexts, identity: NodeIdentity, settings: FileSettings) {
    this.inUse = texts;
    this.#folder = folder;
    this.#identity = identity;
    this.#settings = settings;
  }

  get warning(): string | null {
    return this.#warning;
  }

  hasChanged(): boolean {
    const texts = readNatsFiles(this.#folder);
    return NATS_FILES.some((name) => texts[name] !== this.inUse[name]);
  }

  /** Returns the files on disk, or null if they are refused. */
  readAcceptable(): NatsFileTexts | null {
    const texts = readNatsFiles(this.#folder);
    return checkNatsFiles(texts, this.#identity) === null ? texts : null;
  }

  /** Returns null for a path that is not one of the NATS files. */
  readonly findTextInUse = (path: string): string | null => {
    const name = NATS_FILES.find((one) => join(this.#folder, one) === resolve(path));
    return name === undefined ? null : this.inUse[name];
  };

  /** Returns why the API must not load a certificate, or null. Other issuers, such as Let's Encrypt, are exempt. */
  readonly checkApiCertificate = (leaf: X509Certificate): string | null =>
    isFromInit(leaf) ? (checkLeaf("the API's certificate", leaf, this.#identity)?.why ?? null) : null;

  /** Updates the warning from the files on disk. */
  poll(monotonicMs: number): void {
    const refusal = checkNatsFiles(readNatsFiles(this.#folder), this.#identity) ?? this.#checkApiFiles();
    if (refusal === null) {
      this.#pending = null;
      this.#warning = null;
      return;
    }
    if (this.#pending?.why !== refusal.why) this.#pending = { why: refusal.why, sinceMs: monotonicMs };
    if (monotonicMs - this.#pending.sinceMs < WARN_AFTER_MS[refusal.kind]) return;
    this.#warning =
      `the previous files stay in use, because ${refusal.why}. Copy this node's files again, from ` +
      `"xcron cluster init --from" with the running cluster's operator folder and the host ${this.#identity.host}. ` +
      'A restart would load the refused files';
  }

  #checkApiFiles(): Refusal | null {
    const { tlsCert, tlsKey } = this.#settings;
    if (tlsCert === null || tlsKey === null) return null;
    const name = basename(tlsCert);
    const [leaf] = parseChain(readText(tlsCert));
    if (leaf === undefined) return name === 'api-cert.pem' ? incomplete(`${name} is incomplete or unreadable`) : null;
    return isFromInit(leaf) ? (checkLeaf(name, leaf, this.#identity) ?? checkKey(name, leaf, readText(tlsKey))) : null;
  }
}

function checkNatsFiles(texts: NatsFileTexts, identity: NodeIdentity): Refusal | null {
  const [leaf] = parseChain(texts['cert.pem']);
  if (leaf === undefined) return incomplete('cert.pem is incomplete or unreadable');
  return (
    checkLeaf('cert.pem', leaf, identity) ??
    checkAuthorities(parseChain(texts['ca.pem']), leaf) ??
    checkConfig(stripComments(texts['nats-server.conf']), identity) ??
    checkSeed(texts['nats-seed'].trim(), identity) ??
    checkKey('cert.pem', leaf, texts['key.pem'])
  );
}

function checkLeaf(name: string, leaf: X509Certificate, { authorities, host }: NodeIdentity): Refusal | null {
  if (!isIssuedBy(leaf, authorities)) return foreign(`${name} is not from the CA in use`);
  return isValidForHost(leaf, host) ? null : foreign(`${name} was made for another host than ${host}`);
}

function checkAuthorities(authorities: readonly X509Certificate[], leaf: X509Certificate): Refusal | null {
  if (authorities.length === 0) return incomplete('ca.pem is incomplete or unreadable');
  return isIssuedBy(leaf, authorities) ? null : foreign('ca.pem lacks the CA in use');
}

function checkConfig(config: string, { host, publicKey }: NodeIdentity): Refusal | null {
  if (!isComplete(config) || !config.includes('nkey'))
    return incomplete('nats-server.conf is incomplete or unreadable');
  if (!config.includes(publicKey)) return foreign("nats-server.conf lacks this node's login");
  return findAdvertisedHost(config) === host
    ? null
    : foreign(`nats-server.conf was made for another host than ${host}`);
}

function checkSeed(text: string, { seed }: NodeIdentity): Refusal | null {
  if (text.length < seed.length) return incomplete('nats-seed is incomplete or unreadable');
  return text === seed ? null : foreign("nats-seed is not this node's login");
}

function checkKey(name: string, leaf: X509Certificate, key: string): Refusal | null {
  try {
    return leaf.checkPrivateKey(createPrivateKey(key)) ? null : incomplete(`${name} does not match its key`);
  } catch {
    return incomplete(`the key of ${name} is incomplete or unreadable`);
  }
}
