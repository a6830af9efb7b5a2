import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Logger } from 'pino';
import { type Clock, systemClock } from '../../clock.ts';
import type { NatsEventPublisher } from '../../control/nats-events.ts';
import type { NatsService } from '../../control/nats-service.ts';
import type { HostControls } from '../../control/verb.ts';
import { ERROR_CATALOGUE } from '../../http/answers/error-catalogue.ts';
import type { Certificate } from '../../http/connections/certificates.ts';
import { createHttpServer } from '../../http/server.ts';
import type { SchedulerNode } from '../../node/api.ts';
import type { Prewarmed } from '../../node/begun-ahead.ts';
import { DEFAULT_IN_FLIGHT } from '../../node/limits.ts';
import {
  type CallbackRules,
  createCallbackGuard,
  createClusterAddresses,
  createSecrets,
} from '../../node/sending/callback-guard.ts';
import { type PeeringOptions, Receivers, startNode } from '../../node/start-node.ts';
import type { NodeId } from '../../raft/types.ts';
import { ok, type Result, refused } from '../../result.ts';
import type { Manifest } from '../version.ts';
import type { PeeringSettings } from './configuration.ts';
import { certificateOf, hasNatsLogin, hostOfUrl, isLoopbackHost } from './configuration-rules.ts';
import { isWildcard, urlOf } from './listening.ts';
import { natsEvents, nodeEvents, type StartingAnew } from './node-events.ts';
import { createOnce } from './node-log.ts';
import { defaultMaxInFlight, readOpenFilesLimit } from './open-files.ts';
import type { SettingValues } from './settings.ts';
import { expectOriginalIn, takeOverOriginal } from './taking-over.ts';

interface AssemblingOptions {
  readonly values: SettingValues;
  /** Null if the node runs alone. */
  readonly peering: PeeringSettings | null;
  /** Null for plain HTTP. */
  readonly certificate: Certificate | null;
  readonly log: Logger;
  readonly manifest: Manifest;
  readonly begun?: Prewarmed | undefined;
  /** Variables that hold secrets of tasks, in addition to the directory of secrets. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Called when a bug was noticed, after which nothing that this node says can be trusted. */
  readonly broken: (error: Error) => void;
  readonly startingAnew: StartingAnew;
  /** Replaces the time by which tasks are due. */
  readonly clock?: Clock;
}

export interface Assembled {
  readonly node: SchedulerNode;
  readonly receivers: Receivers;
  readonly bound: Bound;
  /** The node first finishes its callbacks while /readyz reports this. Then the port is closed. */
  readonly stop: () => Promise<void>;
}

export interface Bound {
  readonly host: string;
  readonly port: number;
}

/** Starts a node. If that fails at any point, everything is closed again. An error of the port is returned. */
export async function assemble(options: AssemblingOptions): Promise<Result<Assembled, NodeJS.ErrnoException>> {
  const parts = new OpenedParts();
  try {
    const opened = await open(options, parts);
    if (!opened.ok) await parts.close();
    return opened;
  } catch (error) {
    // The first error says more than any that follows from it.
    await parts.close().catch(() => undefined);
    throw error;
  }
}

/**
 * Opens the data directory, then the port, and only then finishes replaying the log, so that /readyz can report the
 * progress.
 */
async function open(options: AssemblingOptions, parts: OpenedParts): Promise<Result<Assembled, NodeJS.ErrnoException>> {
  const { values, peering, certificate, log, manifest, begun, environment, broken, startingAnew } = options;
  const { clock = systemClock } = options;
  let node: SchedulerNode;
  let bound: Bound | null = null;
  if (values.secretsDir !== null && !existsSync(values.secretsDir))
    log.warn(
      { secrets_dir: resolve(values.secretsDir) },
      'there is no such directory: callbacks that need a secret fail',
    );
  const oncePerDoubt = createOnce();
  const secrets = createSecrets({
    clock: systemClock,
    directory: values.secretsDir === null ? null : resolve(values.secretsDir),
    environment,
    onWarning: (name, doubt) => oncePerDoubt(doubt, () => log.warn({ secret: name }, doubt)),
  });
  const { guard, rules } = createCallbackGuard({
    allowLoopback: isLoopbackHost(values.httpHost),
    allow: values.callbackAllow,
    deny: values.callbackDeny,
    ownAddresses: createClusterAddresses({
      clock: systemClock,
      bound: () => bound,
      isSecure: certificate !== null,
      httpUrls: () => node.status().members.map(({ httpUrl }) => httpUrl),
    }),
    secrets,
  });
  const unsigned = values.signature === null ? null : rules.validateSignature(values.signature);
  if (unsigned !== null)
    log.warn({ signature: values.signature }, `no callback can be signed, so all fail: ${unsigned}`);
  const receivers = new Receivers(systemClock);
  expectOriginalIn(resolve(values.dataDir));
  node = await startNode({
    dataDirectory: resolve(values.dataDir),
    nodeId: values.nodeId,
    guard,
    secrets,
    receivers,
    proxy:
      values.callbackProxy === null
        ? null
        : { url: values.callbackProxy, login: values.callbackProxyLogin, except: values.callbackProxyExcept },
    userAgent: `xcron/${manifest.version}`,
    events: nodeEvents(log, values.dataDir, broken, startingAnew),
    featureLevel: values.featureLevel,
    // A clock that is moved by hand stops at each due time.
    lookAheadMs: options.clock === undefined ? values.lookAhead : 0,
    maxInFlight: values.maxInFlight ?? chooseMaxInFlight(log),
    stopTimeoutMs: values.stopTimeout,
    signature: values.signature,
    onFailureUrl: values.onFailureUrl,
    onTargetUrl: values.onTargetUrl,
    heartbeatUrl: values.heartbeatUrl,
    notificationFormat: values.noticeFormat,
    prewarmed: begun,
    clock,
    // Programs that receive callbacks compare it with the time of their machine.
    ...(clock === systemClock ? {} : { timestampMs: systemClock.nowMs }),
    peering:
      peering === null
        ? null
        : {
            ...peering,
            cluster: values.cluster,
            ...belonging(values),
            events: natsEvents(log, values.natsUrl, broken),
          },
    httpUrl: () => (bound === null ? null : toldUrl(bound, values)),
  });
  parts.worker(() => node.stop());
  const host: HostControls = {
    joinCommand: joinCommand(values),
    logLevel: () => log.level,
    setLogLevel: (level) => {
      log.level = level;
    },
  };
  const server = createHttpServer({
    node,
    callbackRules: rules,
    receivers,
    token: values.apiToken,
    certificate,
    basePath: values.httpBasePath,
    hostNames: [...values.httpHostNames, ...(values.httpUrl === null ? [] : [hostOfUrl(values.httpUrl)])],
    logger: log,
    host,
    // Connections age by real time, whatever time the tasks have.
    clock: { ...systemClock, nowMs: () => clock.nowMs() },
    defaults: { timezone: values.defaultTimezone },
    version: manifest.version,
    dataDirectory: resolve(values.dataDir),
    uiDirectory: join(manifest.root, 'dist', 'ui'),
  });
  parts.door(server.close);
  try {
    bound = await server.listen(values.httpHost, values.httpPort);
  } catch (error) {
    return refused(error as NodeJS.ErrnoException);
  }
  if (peering !== null) {
    const operations = await offerOverNats(node, values, peering, host, rules, manifest.version, log);
    parts.door(() => operations.close());
    const events = await publishOverNats(node, values, peering, log);
    parts.door(() => events?.close());
  }
  const takingOver = await takeOverOriginal({ node, clock, log, values, rules });
  parts.worker(() => takingOver?.stop());
  return ok({ node, receivers, bound, stop: parts.close });
}

function chooseMaxInFlight(log: Logger): number {
  const filesMax = readOpenFilesLimit();
  const maxInFlight = defaultMaxInFlight(filesMax);
  if (maxInFlight < DEFAULT_IN_FLIGHT)
    log.info(
      { max_in_flight: maxInFlight, open_files_max: filesMax },
      'the file descriptor limit (ulimit -n) lowers the default of max_in_flight',
    );
  return maxInFlight;
}

/**
 * The URL that other nodes are told. A wildcard address is not told, because it would make them connect to their own
 * machine.
 */
function toldUrl({ host, port }: Bound, values: SettingValues): string | null {
  const url = urlOf(host, port, certificateOf(values) !== null);
  return values.httpUrl ?? (isWildcard(host) ? null : `${url}${values.httpBasePath}`);
}

/** The role that a node with an empty data directory will have. */
const belonging = ({ peers, join, role }: SettingValues): Pick<PeeringOptions, 'peers' | 'wants'> => ({
  peers: peers.map((name) => name as NodeId),
  wants: role === 'worker' ? 'worker' : join ? 'learner' : 'found',
});

type Close = () => unknown;

/**
 * Everything that the start of a node has opened so far. Add each part as soon as it is open. Then a start that fails
 * later closes it, just as a stop does.
 */
class OpenedParts {
  readonly #workers: Close[] = [];
  readonly #doors: Close[] = [];
  #closed: Promise<void> | null = null;

  /** Adds a part that does the work. The doors stay open until it has finished, and report what it waits for. */
  worker(close: Close): void {
    this.#workers.push(close);
  }

  /** Adds a part through which others reach the node. */
  door(close: Close): void {
    this.#doors.push(close);
  }

  readonly close = (): Promise<void> => {
    this.#closed ??= closeAll(this.#workers).finally(() => closeAll(this.#doors));
    return this.#closed;
  };
}

/** Closes all of them, even if one fails, and then throws the first error. */
async function closeAll(parts: readonly Close[]): Promise<void> {
  const ended = await Promise.allSettled(parts.map(async (close) => close()));
  for (const one of ended) if (one.status === 'rejected') throw one.reason;
}

/**
 * The command that starts another node of this cluster. Credentials are left out, so the new node needs the same
 * settings for them. Null for a node that needs no other server.
 */
export function joinCommand({ natsUrl, cluster }: Pick<SettingValues, 'natsUrl' | 'cluster'>): string | null {
  if (natsUrl.length === 0) return null;
  return `xcron serve --join --node-id NAME --cluster ${cluster} --nats-url ${natsUrl.map(withoutCredentials).join(',')}`;
}

function withoutCredentials(url: string): string {
  const { protocol, host } = new URL(url.includes('://') ? url : `nats://${url}`);
  return `${protocol}//${host}`;
}

/** Offers the cluster operations over NATS, if the node uses NATS. */
async function offerOverNats(
  node: SchedulerNode,
  values: SettingValues,
  { access }: PeeringSettings,
  host: HostControls,
  rules: CallbackRules,
  version: string,
  log: Logger,
): Promise<NatsService> {
  const { startAdminService } = await import('../../control/nats-service.ts');
  const allowsWrites = isAdminSafe(values);
  if (!allowsWrites) {
    log.info(
      'over NATS, this cluster can only be inspected, because its NATS servers do not authenticate clients; use HTTP or xcron cluster to operate it',
    );
  }
  return startAdminService({
    access,
    rules,
    cluster: values.cluster,
    nodeId: values.nodeId,
    version,
    node,
    host,
    clock: systemClock,
    allowsWrites,
    statusOf: (code) => ERROR_CATALOGUE[code].status,
    events: {
      available: () => log.info('operations are offered over NATS'),
      unavailable: (why) => log.warn({ why }, 'operations are currently not offered over NATS'),
      operationFinished: (verb, outcome) =>
        log.info({ verb, by: 'nats', outcome: outcome.ok ? 'done' : outcome.error.code }, 'an operation was requested'),
    },
  });
}

/** Null if events are not to be published over NATS. */
async function publishOverNats(
  node: SchedulerNode,
  values: SettingValues,
  { access }: PeeringSettings,
  log: Logger,
): Promise<NatsEventPublisher | null> {
  if (!values.natsEvents) return null;
  const { startEventPublisher } = await import('../../control/nats-events.ts');
  return startEventPublisher({
    access,
    cluster: values.cluster,
    nodeId: values.nodeId,
    node,
    clock: systemClock,
    events: {
      connected: () => log.info('events are published over NATS while this node leads'),
      unavailable: (why) => log.warn({ why }, 'events are currently not published over NATS'),
      oversized: (kind, bytes, bytesMax) =>
        log.warn(
          { kind, bytes, bytes_max: bytesMax },
          'an event is too long for the NATS server; only /v1/events has it',
        ),
    },
  });
}

/**
 * Whether changes to the cluster may be offered over NATS. If the NATS server accepts everyone, clients could get
 * around the API token of HTTP, and other machines could operate the cluster.
 */
function isAdminSafe(values: SettingValues): boolean {
  const isLocal = values.natsUrl.every((url) => isLoopbackHost(hostOfUrl(url)));
  return hasNatsLogin(values) || (values.apiToken === null && isLocal);
}
