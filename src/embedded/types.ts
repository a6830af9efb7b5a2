import type { Handler, Xcron } from '../client/client.ts';

/** Options for a node that is embedded in a program: `import { startNode } from 'xcron'`. */
export interface NodeOptions {
  /** The data directory, which is required without `clock`. Null selects a temporary one, which `stop` removes. */
  readonly dataDir?: string | null | undefined;
  /**
   * How long to wait while another process uses `dataDir`, such as `60s`. This lets the new process of a deploy start
   * before the old one has exited. By default, `startNode` fails immediately.
   */
  readonly waitForDataDir?: string | undefined;
  /** The port to listen on. Defaults to any free port. */
  readonly port?: number | undefined;
  /** The address to listen on. Defaults to 127.0.0.1; any non-loopback address requires a token. */
  readonly host?: string;
  /**
   * The token that clients of the HTTP API must send. `client` sends it automatically. By default, the node keeps one in
   * `dataDir`, except with `clock` or the setting `insecure_open`, and in a cluster.
   */
  readonly token?: string | undefined;
  /** The namespace that `client` uses. `XCRON_NAMESPACE` does not apply. */
  readonly namespace?: string | undefined;
  /** The time zone of tasks that do not specify one. Defaults to UTC. */
  readonly timezone?: string;
  /**
   * Secrets that tasks reference in `signature` or in a header. A signing secret is base64, optionally prefixed with
   * `whsec_`.
   */
  readonly secrets?: Readonly<Record<string, string>>;
  /**
   * In-process callback handlers, by name: `{ billing: (run) => … }` is called for tasks with the URL
   * `xcron://billing/…`. They need no port.
   */
  readonly receivers?: Readonly<Record<string, Handler>>;
  /** For tests: a clock that only moves when `advance` is called. */
  readonly clock?: MovableClock;
  /**
   * Additional node settings, under their names in xcron.toml: `{ nats_url: 'nats://127.0.0.1:4222', peers: 'a,b,c' }`.
   * With these and a `node_id`, embedded nodes form a cluster, so that several processes can each have a node.
   */
  readonly settings?: Readonly<Record<string, string | number | boolean | readonly string[]>>;
  /** Receives the node's log entries. By default, warnings and errors are written to stderr. */
  readonly log?: (entry: LogEntry) => void;
  /**
   * Called if the node has stopped after an internal error or a failed restart. Your program keeps running. All
   * acknowledged writes are on disk, and another `startNode` on the same directory resumes from them.
   */
  readonly onFailed?: (error: Error) => void;
}

export interface LogEntry {
  readonly level: 'error' | 'warn' | 'info' | 'debug';
  readonly message: string;
  /** The structured fields of the log entry. */
  readonly details: Readonly<Record<string, unknown>>;
}

export interface EmbeddedNode {
  /** The URL of the HTTP API and the dashboard. */
  readonly url: string;
  /** The token for `url`, or undefined if the node requires none. */
  readonly token: string | undefined;
  /** A client for this node, the same as one from `xcron/client`. */
  readonly client: Xcron;
  /**
   * Shuts down gracefully: stops the workers of its apps, waits for in-flight callbacks, and then closes everything.
   * It is safe to call more than once. Afterwards, calls of `client` fail immediately with the code `node_stopped`.
   * A pending DNS lookup cannot be cancelled, and can keep the process alive for about ten more seconds.
   */
  stop(): Promise<void>;
}

/**
 * Starts a node, and resolves when it accepts tasks. A cluster member may still be waiting for its peers at that point.
 */
export type StartNode = (options: NodeOptions) => Promise<EmbeddedNode>;

/**
 * A manually advanced clock for tests. Time is frozen between calls of `advance`, and several nodes can share one
 * clock. Rate limits count both advanced and real time. With this clock, a job's `signal` aborts after `cancel` on the
 * node's client, but not after a bulk cancellation or `overlap: 'replace'`.
 */
export interface MovableClock {
  now(): Date;
  /**
   * Moves the clock forward by a duration such as `90s`, `5m` or `36h`, or to an instant. Every callback that becomes
   * due in that interval is sent at its scheduled time. The promise resolves when all of them have completed. It also
   * waits for long-running callbacks, until they stop reporting for a second.
   */
  advance(by: string | Date): Promise<void>;
}

/** Creates a movable clock that starts at the instant `start`, which defaults to the current time. */
export type CreateMovableClock = (start?: string | Date) => MovableClock;
