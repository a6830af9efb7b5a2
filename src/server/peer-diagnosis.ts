import { readFile } from 'node:fs/promises';
import type { Logger } from 'pino';
import { sleep, systemClock } from '../lib/base/clock.ts';
import type { SchedulerNode } from '../node/api.ts';
import { type NatsConnectionConfig, type ProbeResult, probeServer } from '../node/cluster/nats-connection.ts';
import { listMemberServers } from './member-servers.ts';

/** While peers are missing, the node tests the NATS ports of the members' hosts this often. */
const INTERVAL_MS = 5_000;
/** Each cause is logged once, and again after this time. */
const REPEAT_LOG_MS = 600_000;
const ROUTE_URL = /nats(?:-route)?:\/\/[^\s"',]+:\d+/g;

interface PeerDiagnosisOptions {
  readonly access: NatsConnectionConfig;
  /** The path of the NATS server's configuration, which lists the routes. */
  readonly config: string;
  readonly node: Pick<SchedulerNode, 'missingPeers' | 'status'>;
  readonly report: (causes: readonly string[]) => void;
  readonly log: Logger;
}

/**
 * Finds out why peers are missing, in a cluster whose nodes run their own NATS servers. Runs until `signal` aborts.
 * The causes are warnings in /readyz, `xcron cluster status` and `xcron doctor`.
 */
export async function diagnosePeers(options: PeerDiagnosisOptions, signal: AbortSignal): Promise<void> {
  const { node, report, log } = options;
  const loggedAtMs = new Map<string, number>();
  let previous: readonly string[] = [];
  while (!signal.aborted) {
    const machines = node.missingPeers().length === 0 ? [] : await probeMachines(options);
    const missing = signal.aborted || machines.length === 0 ? [] : node.missingPeers();
    const found =
      missing.length === 0 ? [] : [...describeCauses(machines, missing), ...describeBlockedLinks(machines, node)];
    // A cause counts when it is found twice, because peers are missing for a moment at each start and election.
    const causes = found.filter((cause) => previous.includes(cause));
    const recent = [...previous, ...found];
    previous = found;
    report(causes);
    const nowMs = systemClock.monotonicMs();
    for (const [cause, atMs] of loggedAtMs)
      if (!recent.includes(cause) || nowMs - atMs >= REPEAT_LOG_MS) loggedAtMs.delete(cause);
    for (const cause of causes.filter((one) => !loggedAtMs.has(one))) {
      log.warn({ missing }, cause);
      loggedAtMs.set(cause, nowMs);
    }
    await sleep(systemClock, INTERVAL_MS, signal);
  }
}

interface Machine {
  readonly name: string | null;
  readonly host: string;
  readonly problem: string | null;
  /** The ports, if the name resolves but the machine accepts no connection. */
  readonly closedPorts: readonly string[];
}

async function probeMachines({ access, config, node }: PeerDiagnosisOptions): Promise<readonly Machine[]> {
  const { tls } = access.reload?.() ?? access;
  const text = await readFile(config, 'utf8').catch(() => '');
  const routes = (text.match(ROUTE_URL) ?? []).flatMap((route) => URL.parse(route) ?? []);
  const probeMachine = async (server: string, index: number): Promise<Machine> => {
    const url = new URL(server.includes('://') ? server : `nats://${server}`);
    url.port ||= '4222';
    const ownHost = index === 0 ? access.ownHost : undefined;
    const client = await probeServer(url, tls, access.tlsFirst === true, ownHost);
    const routeUrl = routes.find(({ hostname }) => hostname === url.hostname);
    const isClosed = client.kind === 'unreachable' && !isUnresolved(client.code) && routeUrl !== undefined;
    const machine = {
      name: 'name' in client ? client.name : null,
      host: ownHost ?? url.hostname,
      closedPorts: isClosed ? [url.port, routeUrl.port] : [],
    };
    if (client.kind !== 'open' || routeUrl === undefined) return { ...machine, problem: describeProblem(url, client) };
    const route = await probeServer(routeUrl, tls, true);
    if (route.kind !== 'unreachable') return { ...machine, problem: null };
    return {
      ...machine,
      problem: `${routeUrl.host} cannot be reached, although ${url.host} can: open port ${routeUrl.port} between the machines, for the routes of NATS`,
    };
  };
  const members = node.status().members.map(({ nodeId }) => nodeId);
  return Promise.all(listMemberServers(access.servers, text, members).map(probeMachine));
}

function describeCauses(machines: readonly Machine[], missing: readonly string[]): readonly string[] {
  const causes = machines.flatMap(({ name, host, problem }) => {
    if (problem !== null) return [problem];
    if (name === null || !missing.includes(name)) return [];
    return [`the NATS server of ${name} runs on ${host}, but its node does not respond: read the log of xcron there`];
  });
  return [`no contact with ${missing.join(', ')}`, ...causes];
}

/**
 * NATS forwards a message over one route only, so a node that loses its link to the leader cannot hear it through a third
 * machine. If the leader had stopped instead, this node and those that it reaches would normally elect another.
 */
function describeBlockedLinks(
  [own, ...others]: readonly Machine[],
  node: PeerDiagnosisOptions['node'],
): readonly string[] {
  const { leaderId, members } = node.status();
  const reached = others.filter(({ problem }) => problem === null).map(({ host }) => host);
  if (own === undefined || leaderId !== null || members.length === 0 || reached.length === 0) return [];
  return others
    .filter(({ closedPorts }) => closedPorts.length > 0)
    .map(
      ({ host, closedPorts }) =>
        `this node reaches ${reached.join(', ')}, but no leader. If the node on ${host} runs, the link between ` +
        `${own.host} and ${host} is blocked: open ports ${closedPorts.join(' and ')} between them`,
    );
}

const isUnresolved = (code: string | undefined): boolean => /^(?:ENOTFOUND|EAI_)/.test(code ?? '');

function describeProblem({ host, hostname, port }: URL, result: ProbeResult): string | null {
  switch (result.kind) {
    case 'open':
      return null;
    case 'wrongHost':
      return `${hostname} runs the folder of ${result.name}, which was made for another host: each machine needs its own folder`;
    case 'untrusted':
      if (/^CERT_(?:HAS_EXPIRED|NOT_YET_VALID)$/.test(result.code ?? ''))
        return `the certificate of ${hostname} has expired or is not valid yet: check the clocks, or renew it`;
      return `${hostname} has a certificate from another CA: all folders must come from the same "xcron cluster init"`;
    case 'noHandshake':
      return `${host} is open, but does not respond like a NATS server with TLS: check which program listens there`;
    case 'unreachable':
      if (isUnresolved(result.code)) return `the name ${hostname} does not resolve: check DNS or /etc/hosts`;
      if (result.code === 'ECONNREFUSED') return `${host} refuses connections: start xcron there, or open port ${port}`;
      return `${host} does not respond: check that the machine is up, and that no firewall blocks port ${port}`;
  }
}
