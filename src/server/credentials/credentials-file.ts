import { parse } from 'smol-toml';
import { isNamespace, NAMESPACE_FORMAT_MESSAGE } from '../../api/http/namespaces.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { formatNameSuggestion, normalizeToml } from '../../lib/text/did-you-mean.ts';
import { parseCallbackUrl } from '../../node/delivery/http/callback-url.ts';
import type { CredentialScope, OAuthClient } from '../../node/delivery/http/credentials/callback-credentials.ts';
import { SECRET_NAME_REGEX } from '../../node/delivery/validate-callback.ts';
import { formatSyntaxError } from '../config/configuration-file.ts';
import { isLoopbackHost } from '../config/configuration-rules.ts';

/** Parses the file of `--callback-credentials`. No message quotes a value, which may be a misplaced secret (I11). */
export type CredentialEntry =
  | ({ readonly kind: 'oauth2'; readonly secretFile: string } & Omit<OAuthClient, 'clientSecret'>)
  | ({ readonly kind: 'certificate'; readonly certFile: string; readonly keyFile: string } & CredentialScope);

type Table = Readonly<Record<string, unknown>>;

const KEYS = {
  oauth2: ['origins', 'namespaces', 'token_url', 'client_id', 'client_secret_file', 'client_auth', 'params'],
  certificate: ['origins', 'namespaces', 'cert_file', 'key_file'],
};
/** Includes the entry's own keys, because TOML assigns a line below `[oauth2.NAME.params]` to that table. */
const RESERVED_PARAMS = ['grant_type', 'client_secret', ...KEYS.oauth2];
const SECTIONS = 'every key belongs below [oauth2.NAME] or [certificate.NAME]';
/** The files of all entries are polled, and each certificate needs a TLS context with all CAs. */
const ENTRIES_MAX = 200;

const isTable = (value: unknown): value is Table =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date);
const isText = (value: unknown): value is string => typeof value === 'string' && value !== '' && value === value.trim();
const isList = (value: unknown): value is readonly string[] =>
  Array.isArray(value) && value.length > 0 && value.every((item) => typeof item === 'string');
const refuseText = (key: string): Result<never, string> =>
  refused(`${key} must be set to a string without surrounding spaces`);
const describeUnknownKey = (key: string, known: readonly string[]): string =>
  `unknown key${/^[A-Za-z_-]{1,24}$/.test(key) ? ` ${key}` : ''}${formatNameSuggestion(key, known)}`;

export function parseCredentialsFile(
  path: string,
  text: string,
  smtpOauth: string | null = null,
): Result<readonly CredentialEntry[], string> {
  // An empty file usually means that the program that generates it failed.
  if (text.trim() === '') return refused(`${path} is empty; to have no credentials, leave a comment in it`);
  let sections: Table;
  try {
    sections = parse(normalizeToml(text));
  } catch (error) {
    return refused(`${path}${formatSyntaxError(error, text.split('\n'))}`);
  }
  if (smtpOauth !== null && !(isTable(sections.oauth2) && Object.hasOwn(sections.oauth2, smtpOauth)))
    return refused(`${path} has no [oauth2.${smtpOauth}], which --smtp-oauth names`);
  const entries: CredentialEntry[] = [];
  for (const [kind, section] of Object.entries(sections)) {
    if (kind !== 'oauth2' && kind !== 'certificate')
      return refused(`${path}: ${describeUnknownKey(kind, Object.keys(KEYS))}; ${SECTIONS}`);
    if (!isTable(section)) return refused(`${path}: ${SECTIONS}`);
    for (const [name, table] of Object.entries(section)) {
      if (!isTable(table)) return refused(`${path}: ${SECTIONS}`);
      if (!SECRET_NAME_REGEX.test(name))
        return refused(
          `${path}: the name in [${kind}.NAME] may have up to 100 letters, digits, dashes and underscores`,
        );
      const entry = parseEntry(kind, name, table, kind === 'oauth2' && name === smtpOauth);
      if (!entry.ok) return refused(`${path}: [${kind}.${name}]: ${entry.error}`);
      entries.push(entry.value);
    }
  }
  return entries.length > ENTRIES_MAX ? refused(`${path} has more than ${ENTRIES_MAX} entries`) : ok(entries);
}

function parseEntry(
  kind: CredentialEntry['kind'],
  name: string,
  table: Table,
  isForMail: boolean,
): Result<CredentialEntry, string> {
  const unknown = Object.keys(table).find((key) => !KEYS[kind].includes(key));
  if (unknown !== undefined)
    return refused(`${describeUnknownKey(unknown, KEYS[kind])}; allowed: ${KEYS[kind].join(', ')}`);
  // An empty list is valid without --smtp-oauth too, so that nodes that share the file can get the setting one by one.
  const isUnscoped = Array.isArray(table.origins)
    ? table.origins.length === 0
    : isForMail && table.origins === undefined;
  if (kind === 'oauth2' && isUnscoped && table.namespaces === undefined)
    return parseOAuthClient({ name, origins: [], namespaces: null }, table);
  if (isForMail) return refused('the entry of --smtp-oauth serves no task: write origins = [], and no namespaces');
  const origins = parseOrigins(table.origins);
  if (!origins.ok) return origins;
  const { namespaces = null, cert_file: certFile, key_file: keyFile } = table;
  if (namespaces !== null && !isList(namespaces))
    return refused('namespaces must be a list such as ["finance"]; without the key, all tasks may use the credential');
  if (namespaces?.every(isNamespace) === false) return refused(`each of namespaces ${NAMESPACE_FORMAT_MESSAGE}`);
  const scope = { name, origins: origins.value, namespaces };
  if (kind === 'oauth2') return parseOAuthClient(scope, table);
  if (scope.origins.some((origin) => origin.startsWith('http:')))
    return refused('the origins of a certificate must begin with https://');
  if (!isText(certFile)) return refuseText('cert_file');
  return isText(keyFile) ? ok({ kind, ...scope, certFile, keyFile }) : refuseText('key_file');
}

function parseOrigins(value: unknown): Result<readonly string[], string> {
  if (!isList(value))
    return refused('origins must be a list such as ["https://api.example"], or [] in the entry for --smtp-oauth');
  const origins = new Set<string>();
  for (const [index, text] of value.entries()) {
    const url = parseCallbackUrl(text);
    const item = `item ${index + 1} of origins`;
    if (!url.ok || url.value.kind !== 'http' || !/^[\w:][\w.:-]*$/.test(url.value.hostname))
      return refused(`${item} must be one origin such as https://api.example:8443, without wildcards or spaces`);
    if (url.value.path !== '/')
      return refused(`${item} has a path, but a credential serves a whole origin: remove the path`);
    origins.add(url.value.origin);
  }
  return ok([...origins]);
}

function parseOAuthClient(scope: CredentialScope, table: Table): Result<CredentialEntry, string> {
  const { token_url: tokenUrl, client_id: clientId, client_secret_file: secretFile } = table;
  const { client_auth: clientAuth = 'basic', params: given = {} } = table;
  if (!isText(tokenUrl)) return refuseText('token_url');
  const url = parseCallbackUrl(tokenUrl);
  if (!url.ok || url.value.kind !== 'http' || (url.value.protocol === 'http:' && !isLoopbackHost(url.value.hostname)))
    return refused('token_url must be an https:// URL without a user or password; http:// is allowed only on loopback');
  if (!isText(clientId)) return refuseText('client_id');
  if (!isText(secretFile)) return refuseText('client_secret_file');
  if (clientAuth !== 'basic' && clientAuth !== 'post') return refused('client_auth must be "basic" or "post"');
  if (!isTable(given)) return refused('params must be a table such as { scope = "read write" }');
  const params: Record<string, string> = {};
  for (const [key, value] of Object.entries(given)) {
    if (RESERVED_PARAMS.includes(key)) return refused(`${key} is not allowed in params`);
    if (typeof value !== 'string') return refused('the values of params must be strings, such as scope = "read write"');
    params[key] = value;
  }
  return ok({ kind: 'oauth2', ...scope, tokenUrl, clientId, secretFile, clientAuth, params });
}
