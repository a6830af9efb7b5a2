import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { killOnExit, untrackChild } from './child-cleanup.ts';

/** A nats-server that can be killed, frozen, and restarted on the same port. */
export interface Broker {
  readonly port: number;
  readonly pid: number;
  kill(): Promise<void>;
  start(): Promise<void>;
  freeze(): void;
  thaw(): void;
  output(): string;
}

async function openBroker(port: number, flags: readonly string[]): Promise<Broker> {
  const before: string[] = [];
  let server: NatsServer | null = null;
  const start = async (): Promise<void> => {
    if (server !== null) return;
    server = await startNatsServer({ port, flags });
    killOnExit(server.pid);
  };
  const signal = (name: NodeJS.Signals): void => {
    if (server !== null) process.kill(server.pid, name);
  };
  await start();
  return {
    port,
    get pid() {
      return server?.pid ?? 0;
    },
    async kill() {
      const ending = server;
      if (ending === null) return;
      server = null;
      before.push(ending.output());
      await ending.kill('SIGKILL');
      untrackChild(ending.pid);
    },
    start,
    freeze: () => signal('SIGSTOP'),
    thaw: () => signal('SIGCONT'),
    output: () => [...before, server?.output() ?? ''].join('\n'),
  };
}

/**
 * Starts one NATS server for all nodes, or one per node with routes between them. With one per node, the cluster
 * survives the failure of any server.
 */
export async function openBrokers(clientPorts: readonly number[], routePorts: readonly number[]): Promise<Broker[]> {
  if (clientPorts.length === 1) return [await openBroker(clientPorts[0] ?? 0, [])];
  const routes = routePorts.map((port) => `nats://127.0.0.1:${port}`);
  return Promise.all(
    clientPorts.map((port, at) =>
      // The servers must not advertise each other, because a client that knew the others would bypass a partitioned
      // link.
      openBroker(port, [
        '--cluster_name',
        'faults',
        '--cluster',
        routes[at] ?? '',
        '--routes',
        routes.join(','),
        '--no_advertise',
      ]),
    ),
  );
}
