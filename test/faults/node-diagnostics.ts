import { call } from '../harness/call.ts';
import type { RestartableNode } from '../harness/restartable-node.ts';
import { runXcron } from '../harness/run-xcron.ts';

/** The diagnostics that a node exposes to clients and to its operator. */
export interface NodeDiagnostics {
  readonly role: string;
  readonly isReady: boolean;
  /** The names of the tasks in the node's local state (a stale read). */
  readonly tasks: readonly string[];
  /** The reason and warnings that `/readyz` reports. */
  readonly readyz: readonly string[];
  /** The warnings and errors in the node's log. */
  readonly log: readonly string[];
  /** The problems that `xcron doctor` finds. */
  readonly doctor: readonly string[];
}

/** Collects the warnings and errors from the nodes' logs until `take` drains them. */
export interface WarningCollector {
  onLogLine(nodeId: string, line: string): void;
  take(nodeId: string): readonly string[];
}

const WARNING_LEVELS: ReadonlySet<unknown> = new Set(['warn', 'error', 'fatal']);
const PAGE_SIZE = 1_000;

export function createWarningCollector(): WarningCollector {
  const kept = new Map<string, string[]>();
  return {
    onLogLine(nodeId, line) {
      const record = recordOf(line);
      if (!WARNING_LEVELS.has(record.level)) return;
      const { level, time, node_id, msg, ...more } = record;
      const details = Object.keys(more).length === 0 ? '' : ` ${JSON.stringify(more)}`;
      kept.set(nodeId, [...(kept.get(nodeId) ?? []), `${String(msg)}${details}`]);
    },
    take(nodeId) {
      const lines = kept.get(nodeId) ?? [];
      kept.delete(nodeId);
      return lines;
    },
  };
}

/**
 * Parses a log line. A line that is not JSON does not come from the logger and may be the last output of a crashing
 * process, so it counts as an error.
 */
function recordOf(line: string): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(line) as Readonly<Record<string, unknown>>;
  } catch {
    return { level: 'fatal', msg: line };
  }
}

export async function collectDiagnostics(
  node: RestartableNode,
  collector: WarningCollector,
  environment: Readonly<Record<string, string>> = {},
): Promise<NodeDiagnostics> {
  const read = async (path: string): Promise<Readonly<Record<string, unknown>>> => {
    const response = await call({ method: 'GET', url: `${node.url}${path}` });
    return response.kind === 'answered' ? response.value : { reason: response.why };
  };
  const { role } = await read('/v1/cluster');
  const { ready, reason, warnings } = await read('/readyz');
  const { items } = await read(`/v1/tasks?consistency=stale&limit=${PAGE_SIZE}`);
  return {
    role: String(role),
    isReady: ready === true,
    tasks: ((items ?? []) as readonly { readonly name: string }[]).map(({ name }) => name),
    readyz: [reason, ...((warnings ?? []) as readonly unknown[])]
      .filter((message) => typeof message === 'string')
      .map(String),
    doctor: await runDoctor(node, environment),
    log: collector.take(node.nodeId),
  };
}

/** Matches the warning that the port is in use, which is expected because the node itself uses it. */
const OWN_PORT = /^warning +port +an xcron node is already running/;

async function runDoctor(
  node: RestartableNode,
  environment: Readonly<Record<string, string>>,
): Promise<readonly string[]> {
  const args = ['doctor', '--http-port', new URL(node.url).port, '--data-dir', node.dataDirectory];
  const { output } = await runXcron(args, environment);
  const lines = output.split('\n').filter((line) => line !== '' && !line.startsWith('ok '));
  return lines.filter((line) => !OWN_PORT.test(line));
}
