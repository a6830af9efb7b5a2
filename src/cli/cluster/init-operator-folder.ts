import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { extractUrlHost } from '../../server/config/configuration-rules.ts';
import { readAsciiParts } from '../../server/config/read-text-file.ts';
import { SETTINGS } from '../../server/config/settings.ts';
import type { KeyPair } from './init-certificates.ts';
import { type Machine, quoteArgument } from './init-machines.ts';

export const NODE_SEED_PREFIX = 'nats-seed-';
export const API_NAMES_FILE = 'api-names';
export const HOSTS_FILE = 'hosts';
const HOST_LINE = /^[ \t]*([^\s=]+)[ \t]*=[ \t]*(\S+)[ \t]*$/gm;

/** What `--from` keeps of an earlier `xcron cluster init`. */
export interface OperatorFolder {
  readonly path: string;
  readonly authority: KeyPair;
  readonly apiToken: string;
  readonly clusterSecret: string;
  readonly operatorSeed: string;
  /** The NATS login of each node, by name. */
  readonly nodeSeeds: ReadonlyMap<string, string>;
  /** Null if the folder is from a version that gave the API no certificate of its own. */
  readonly apiNames: readonly string[] | null;
  /** The folders of older versions have the hosts without the names of their nodes. */
  readonly hosts: readonly { readonly name: string | null; readonly host: string }[];
}

export interface ClusterUpdate {
  readonly kind: 'update';
  readonly from: OperatorFolder;
  readonly added: readonly Machine[];
  /** The existing nodes whose host has changed. */
  readonly moved: readonly Machine[];
  readonly removed: readonly string[];
}

export type ClusterChange = { readonly kind: 'create' } | ClusterUpdate;

export function readOperatorFolder(path: string): OperatorFolder {
  const read = (file: string, isValid: (text: string) => unknown): string => {
    const text = readAsciiParts(join(path, file))?.trim();
    if (text !== undefined && isValid(text)) return text;
    throw new Error(`${join(path, file)} is missing or damaged: --from needs the operator folder of the last init`);
  };
  const cert = read('ca.pem', (text) => text.includes('-----END CERTIFICATE-----'));
  const key = read('ca-key.pem', (text) => text.includes('PRIVATE KEY-----'));
  const files = readdirSync(path);
  const names = files
    .filter((file) => file.startsWith(NODE_SEED_PREFIX))
    .map((file) => file.slice(NODE_SEED_PREFIX.length))
    .filter((name) => SETTINGS.nodeId.read(name) !== null);
  return {
    path,
    authority: { cert, key },
    apiToken: read('api-token', SETTINGS.apiToken.read),
    clusterSecret: read('cluster-secret', SETTINGS.clusterSecret.read),
    operatorSeed: read('nats-seed', SETTINGS.natsSeed.read),
    nodeSeeds: new Map(names.map((name) => [name, read(`${NODE_SEED_PREFIX}${name}`, SETTINGS.natsSeed.read)])),
    apiNames: files.includes(API_NAMES_FILE) ? read(API_NAMES_FILE, () => true).split('\n') : null,
    hosts: readHosts(path),
  };
}

function readHosts(path: string): OperatorFolder['hosts'] {
  const lines = [...(readAsciiParts(join(path, HOSTS_FILE)) ?? '').matchAll(HOST_LINE)];
  if (lines.length > 0) return lines.map(([, name = '', host = '']) => ({ name, host }));
  const urls = readAsciiParts(join(path, 'env'))?.match(/tls:\/\/[^\s,'"]+/g) ?? [];
  return urls.filter((url) => URL.canParse(url)).map((url) => ({ name: null, host: extractUrlHost(url) }));
}

/** The hosts that a node may have had. */
export const listPreviousHosts = ({ hosts }: OperatorFolder, node: string): readonly string[] =>
  hosts.filter(({ name }) => name === null || name === node).map(({ host }) => host);

/** Throws unless `confirmed` lists exactly the new names, so that a mistyped name adds no node. */
export function compareNames(
  from: OperatorFolder | null,
  machines: readonly Machine[],
  confirmed: readonly string[],
): ClusterChange {
  if (from === null) {
    if (confirmed.length > 0)
      throw new Error('--add changes an existing cluster: give its operator folder with --from');
    return { kind: 'create' };
  }
  const known = [...from.nodeSeeds.keys()];
  const isListed = (name: string): boolean => machines.some((machine) => machine.name === name);
  for (const name of confirmed) {
    if (!isListed(name)) throw new Error(`--add ${quoteArgument(name)} must be the NAME of a NAME=HOST argument`);
    if (known.includes(name)) throw new Error(`${from.path} already has the node ${name}: omit --add ${name}`);
  }
  const added = machines.filter(({ name }) => !known.includes(name));
  const unconfirmed = added.filter(({ name }) => !confirmed.includes(name)).map(({ name }) => name);
  if (unconfirmed.length > 0) {
    throw new Error(
      `${from.path} has the nodes ${known.join(', ')}, but not ${unconfirmed.join(', ')}. Check the spelling, and that ` +
        `this is the folder of the last init. To add nodes, give ${unconfirmed.map((name) => `--add ${name}`).join(' ')}`,
    );
  }
  const moved = machines.filter(({ name, host }) => {
    const previous = listPreviousHosts(from, name);
    return known.includes(name) && previous.length > 0 && !previous.includes(host);
  });
  return { kind: 'update', from, added, moved, removed: known.filter((name) => !isListed(name)) };
}
