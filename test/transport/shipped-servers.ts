import { fileURLToPath } from 'node:url';
import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { reservePort } from '../harness/ports.ts';

/** Starts a cluster of three NATS servers with the configuration in ops/nats. Only addresses and ports differ. */
const CONFIGURATION = fileURLToPath(new URL('../../ops/nats/nats-server.conf', import.meta.url));
export const passwordOf = (user: string): string => `password-of-${user}`;

export async function startShippedServers(): Promise<readonly NatsServer[]> {
  const ports = [await reservePort(), await reservePort(), await reservePort()];
  const [a, b, c] = ports.map((port) => `nats://route:${passwordOf('route')}@127.0.0.1:${port}`);
  const environment = {
    NATS_ROUTE_PASSWORD: passwordOf('route'),
    NATS_ROUTE_A: a ?? '',
    NATS_ROUTE_B: b ?? '',
    NATS_ROUTE_C: c ?? '',
    N1_PASSWORD: passwordOf('n1'),
    N2_PASSWORD: passwordOf('n2'),
    N3_PASSWORD: passwordOf('n3'),
    OPERATOR_PASSWORD: passwordOf('operator'),
  };
  return Promise.all(
    ['a', 'b', 'c'].map((name, at) =>
      startNatsServer({
        flags: ['-c', CONFIGURATION, '--cluster', `nats://127.0.0.1:${ports[at]}`],
        environment: { ...environment, NATS_NAME: name },
      }),
    ),
  );
}
