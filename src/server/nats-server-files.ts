import type { X509Certificate } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { isValidForHost, parseCertificates } from '../api/http/connections/certificates.ts';
import { readRegularFile } from './nats-reload.ts';

/** A nats-server's configuration and the TLS files that it names. Includes and variables are not followed. */
export interface NatsServerFiles {
  readonly paths: readonly string[];
  /** The earliest expiry of a certificate or its CA. Null without TLS. */
  readonly expiresAtMs: number | null;
  /** What nats-server would load without complaint, although it lets anyone in or locks peers out. */
  readonly defects: readonly string[];
}

const STRING_OR_COMMENT = /("[^"\n]*"|'[^'\n]*')|(?<!\S)(?:#|\/\/).*/g;
const TLS_BLOCK = /\btls["\s:=]+\{[^{}]*\}|\btls\{[^{}]*\}/gi;

/** Reads the files as they are now. One that cannot be read is left for the server to report. */
export function readNatsServerFiles(config: string, nowMs: number): NatsServerFiles {
  const text = stripComments(readText(config));
  const host = findAdvertisedHost(text);
  const paths = [config];
  const defects = isComplete(text) ? [] : [`${config} is incomplete`];
  // A copy that was cut short before the accounts is a valid configuration.
  if (!/\b(?:nkey|password|token|include)\b/i.test(text)) defects.push(`${config} requires no login`);
  const expiries: number[] = [];
  for (const block of text.match(TLS_BLOCK) ?? []) {
    const findPath = (key: string): string | undefined => {
      const value = findValue(block, key);
      return value === undefined ? undefined : resolve(dirname(config), value);
    };
    const certFile = findPath('cert_file');
    const caFile = findPath('ca_file');
    paths.push(...[certFile, findPath('key_file'), caFile].filter((path) => path !== undefined));
    const chain = readCertificates(certFile);
    const [leaf] = chain;
    if (leaf === undefined) continue;
    const issuer = readCertificates(caFile).find((ca) => chain.some((one) => one.verify(ca.publicKey)));
    expiries.push(leaf.validToDate.getTime(), issuer?.validToDate.getTime() ?? Number.POSITIVE_INFINITY);
    if (leaf.validToDate.getTime() <= nowMs) defects.push(`${certFile} has expired`);
    if (leaf.validFromDate.getTime() > nowMs) defects.push(`${certFile} is not valid yet`);
    if (caFile !== undefined && issuer === undefined) defects.push(`${certFile} is not from the CA in ${caFile}`);
    if (host && !isValidForHost(leaf, host)) defects.push(`${certFile} was made for another host than ${host}`);
  }
  return { paths, expiresAtMs: expiries.length === 0 ? null : Math.min(...expiries), defects };
}

export const stripComments = (text: string): string => text.replace(STRING_OR_COMMENT, '$1');

export const findAdvertisedHost = (text: string): string | undefined =>
  URL.parse(`nats://${findValue(text, 'advertise') ?? ''}`)?.hostname.replace(/[[\]]/g, '');

/** Older servers ignore a block that is still open at the end of the file. */
export function isComplete(text: string): boolean {
  const syntax = text.replace(STRING_OR_COMMENT, '');
  return syntax.split('{').length === syntax.split('}').length;
}

function findValue(text: string, key: string): string | undefined {
  const found = new RegExp(`\\b${key}"?[\\s:=]+(?:"([^"\n]*)"|'([^'\n]*)'|([^\\s,;}]+))`, 'i').exec(text);
  return found?.[1] ?? found?.[2] ?? found?.[3];
}

export function readText(path: string): string {
  const text = readRegularFile(path);
  return text.ok ? text.value : '';
}

const readCertificates = (path: string | undefined): readonly X509Certificate[] =>
  path === undefined ? [] : parseChain(readText(path));

/** Returns no certificate if one is damaged. */
export function parseChain(pem: string): readonly X509Certificate[] {
  try {
    const certificates = parseCertificates(Buffer.from(pem));
    // A damaged key throws only when it is read.
    return certificates.filter(({ publicKey }) => publicKey.type === 'public');
  } catch {
    return [];
  }
}
