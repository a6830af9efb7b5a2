import { extractUrlHost } from './config/configuration-rules.ts';

/** `xcron cluster init` writes the logins and the routes in the same order. */
const SERVER_NAME = /^server_name: "(\S+)"$/m;
const LOGIN_NAME = /(?<=^ {6}# )\S+$/gm;
const ROUTE_HOST = /(?<="nats:\/\/)[^\s"]+(?=:6222")/g;

/**
 * Lists the URLs of the members' NATS servers, this node's first. `servers`, from `nats_url`, dates from the node's
 * start, so the other hosts come from `config`, the server's configuration, if `xcron cluster init` wrote it. A node
 * that has not joined yet knows no members, and gets all machines.
 */
export function listMemberServers(
  servers: readonly string[],
  config: string,
  members: readonly string[],
): readonly string[] {
  const ownName = SERVER_NAME.exec(config)?.[1];
  const names = (config.match(LOGIN_NAME) ?? []).filter((name) => name !== ownName && name !== 'operator');
  const urls = (config.match(ROUTE_HOST) ?? []).map((host) => `tls://${host}:4222`).filter((url) => URL.canParse(url));
  if (urls.length === 0 || urls.length !== names.length) return servers;
  const others = urls
    .filter((_, index) => members.length === 0 || members.includes(names[index] ?? ''))
    .map((url) => servers.find((server) => extractUrlHost(server) === extractUrlHost(url)) ?? url);
  return [...servers.slice(0, 1), ...others];
}
