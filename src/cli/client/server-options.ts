import { readFileSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { urlsIn } from '../../client/nodes.ts';
import { decodeText } from '../../decoded-text.ts';
import { isNamespace, NAMESPACE_FORMAT_MESSAGE } from '../../http/namespaces.ts';
import { type Asked, EXIT, type ExitCode } from '../action.ts';
import { SETTINGS } from '../serve/settings.ts';
import { printable, type Terminal } from '../terminal.ts';
import { type ApiClient, createApiClient, DEFAULT_SERVER, type Failure } from './api-client.ts';

export interface ServerOptions {
  readonly server?: string;
  readonly apiTokenFile?: string;
  /** Null stands for XCRON_NAMESPACE. Commands that are not about tasks leave it out. */
  readonly namespace?: string | null;
}

/** Adds the options of every command that talks to a node. */
export function withServerOptions(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--server <URL>',
        `the node to ask, or several, separated by commas (XCRON_SERVER; default ${DEFAULT_SERVER})`,
      ),
    )
    .addOption(new Option('--api-token-file <FILE>', 'file that holds the API token (or XCRON_API_TOKEN)'));
}

/** The same for commands about tasks. */
export const withTaskServerOptions = (command: Command): Command =>
  withServerOptions(command).addOption(
    new Option('--namespace <NAME>', 'the namespace of the tasks').default(null, 'XCRON_NAMESPACE'),
  );

/** The option for the namespace, in a command that somebody is told to run. */
export const inNamespace = ({ namespace }: Pick<ApiClient, 'namespace'>): string =>
  namespace === null ? '' : ` --namespace ${namespace}`;

/** A variable may name another node or namespace than somebody thinks. */
export const sayNode = (terminal: Terminal, { server, namespace }: ApiClient): void =>
  terminal.err(`xcron: the node is ${server}${namespace === null ? '' : `, and the namespace ${namespace}`}`);

function isPlainUrl(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) return false;
  return url.search === '' && url.hash === '' && url.username === '' && url.password === '';
}

/** Null if an option is wrong. The problem has then been printed, and the command ends with EXIT.usage. */
export function openClient(options: ServerOptions, { terminal, environment }: Asked): ApiClient | null {
  const given = options.server ?? (environment.XCRON_SERVER || undefined);
  const server = given ?? DEFAULT_SERVER;
  const from = options.server === undefined ? 'XCRON_SERVER' : '--server';
  const unusable = urlsIn(server).find((one) => !isPlainUrl(one));
  if (unusable !== undefined) {
    // The part before an @ may contain a password (I11).
    const shown = unusable.includes('@') ? '(not shown)' : `"${printable(unusable)}"`;
    terminal.err(
      `xcron: ${from} is ${shown}; allowed: a URL such as ${DEFAULT_SERVER}, without user, query or fragment`,
    );
    return null;
  }
  const namespace = options.namespace === null ? environment.XCRON_NAMESPACE || null : (options.namespace ?? null);
  if (namespace !== null && !isNamespace(namespace)) {
    const named = options.namespace === null ? 'XCRON_NAMESPACE' : '--namespace';
    terminal.err(`xcron: ${named} is "${printable(namespace)}", and ${NAMESPACE_FORMAT_MESSAGE}`);
    return null;
  }
  const token = readToken(options, environment);
  sayOtherNames(terminal, environment, given === undefined, token.problem === null && token.value === null);
  if (token.problem === null) return createApiClient({ server, token: token.value, namespace });
  terminal.err(`xcron: ${token.problem}`);
  return null;
}

/**
 * Programs often call these variables XCRON_URL and XCRON_TOKEN. Commands do not follow them, because one that worked on
 * a local node until now would suddenly reach another one.
 */
function sayOtherNames(
  terminal: Terminal,
  { XCRON_URL, XCRON_TOKEN }: Asked['environment'],
  hasNoServer: boolean,
  hasNoToken: boolean,
): void {
  if (hasNoServer && XCRON_URL && XCRON_URL !== DEFAULT_SERVER)
    terminal.err(`xcron: XCRON_URL is set, but commands read XCRON_SERVER: this one asks ${DEFAULT_SERVER}`);
  if (hasNoToken && XCRON_TOKEN)
    terminal.err('xcron: XCRON_TOKEN is set, but commands read XCRON_API_TOKEN: this one sends no token');
}

type Token = { readonly problem: null; readonly value: string | null } | { readonly problem: string };

function readToken(options: ServerOptions, environment: Asked['environment']): Token {
  const file = options.apiTokenFile ?? (environment.XCRON_API_TOKEN ? undefined : environment.XCRON_API_TOKEN_FILE);
  try {
    const text = file ? decodeText(readFileSync(file)).trim() : environment.XCRON_API_TOKEN || null;
    if (text === null) return { problem: null, value: null };
    const token = SETTINGS.apiToken.read(text);
    if (token !== null) return { problem: null, value: token };
    const from = file ? printable(file) : 'XCRON_API_TOKEN';
    return { problem: `${from} holds no token; allowed: ${SETTINGS.apiToken.allowed}` };
  } catch (error) {
    return {
      problem: `the token file cannot be read: ${error instanceof Error ? printable(error.message) : 'unknown'}`,
    };
  }
}

/** Prints the reason of a failure and returns its exit code. */
export function sayFailure(terminal: Terminal, failure: Failure, about = ''): ExitCode {
  const [first = '', ...rest] = failure.message.split('\n');
  for (const line of [`xcron: ${about === '' ? '' : `${about}: `}${first}`, ...rest]) terminal.err(line);
  return failure.exit;
}

export function sayUsage(terminal: Terminal, message: string): ExitCode {
  terminal.err(`xcron: ${message}`);
  return EXIT.usage;
}
