import { join } from 'node:path';
import { parseArgs } from 'node:util';

/** The flags of `npm run cluster`. */
export interface ClusterFlags {
  readonly firstPort: number;
  readonly natsPort: number;
  readonly directory: string;
}

export const USAGE = `usage: npm run cluster -- [--first-port N] [--nats-port N] [--data-dir DIR]

  --first-port N   the first of three ports, one per node (default: 8001)
  --nats-port N    the port of the NATS server (default: 4222); if it is in use, any free port
  --data-dir DIR   where the nodes keep their data (default: data/cluster)`;

const NODES = 3;
const PORT_MAX = 65_535;

/** Parses the flags. Returns null for --help, or an error message if a flag is invalid. */
export function parseClusterFlags(args: readonly string[]): ClusterFlags | string | null {
  const values = tryParseArgs(args);
  if (typeof values === 'string') return values;
  if (values.help === true) return null;
  const firstPort = parsePort(values['first-port'], PORT_MAX - NODES + 1);
  if (firstPort === null) return formatPortError('--first-port', values['first-port'], PORT_MAX - NODES + 1);
  const natsPort = parsePort(values['nats-port'], PORT_MAX);
  if (natsPort === null) return formatPortError('--nats-port', values['nats-port'], PORT_MAX);
  const directory = values['data-dir'];
  return directory === '' ? '--data-dir needs a value' : { firstPort, natsPort, directory };
}

function tryParseArgs(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        'first-port': { type: 'string', default: '8001' },
        'nats-port': { type: 'string', default: '4222' },
        'data-dir': { type: 'string', default: join('data', 'cluster') },
        help: { type: 'boolean', short: 'h' },
      },
    }).values;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function parsePort(text: string, max: number): number | null {
  const port = /^[0-9]{1,5}$/.test(text) ? Number(text) : 0;
  return port >= 1 && port <= max ? port : null;
}

const formatPortError = (flag: string, text: string, max: number): string =>
  `${flag} ${text} is not a port: use a whole number from 1 to ${max}`;
