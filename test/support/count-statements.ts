import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { MessageChannel } from 'node:worker_threads';
import Database from 'better-sqlite3';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { ProjectionChannel, ProjectionThread } from '../../src/store/state/projection-client.ts';
import { FLUSH_AFTER_MS } from '../../src/store/state/projection-limits.ts';
import { serveProjection } from '../../src/store/state/projection-server.ts';
import { openProjection } from '../../src/store/state/sqlite-projection.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import { applyEntry, collectEntityRefs } from '../../src/tasks/log/entry.ts';
import { decodeEntry } from '../../src/tasks/log/entry-codec.ts';
import { createSteppedClock } from './stepped-clock.ts';

/**
 * Counts the SQL statements that a node executes to maintain its state while it applies a log. Returns the cumulative
 * count at each of the given indexes. The state is flushed at those indexes, and otherwise as often as on a running
 * node, measured in log time.
 */
export async function countStatements(
  entries: readonly string[],
  indexes: readonly number[],
): Promise<ReadonlyMap<number, number>> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-statements-'));
  mkdirSync(dirname(groupPaths(directory).state), { recursive: true });
  const counter = startStatementCounter();
  const projection = await openProjection({
    directory,
    clock: createSteppedClock(0),
    thread: createInlineThread(),
    flushAtEntities: Number.POSITIVE_INFINITY,
  });
  const counts = new Map<number, number>();
  // A flush starts a new slice, with its own statements, whenever its time budget is used up.
  const realNow = performance.now;
  performance.now = () => 0;
  try {
    let flushedAtMs = 0;
    for (const [at, data] of entries.entries()) {
      const decoded = decodeEntry(data);
      if (!decoded.ok) throw new Error(decoded.error);
      const content = decoded.value;
      if (indexes.includes(at) || content.atMs - flushedAtMs > FLUSH_AFTER_MS) {
        await projection.flush();
        flushedAtMs = content.atMs;
        counts.set(at, counter.runs);
      }
      const needs = collectEntityRefs(content);
      while (projection.findMissing(needs).length > 0) await projection.load(needs);
      applyEntry(projection.entities, content);
      projection.markApplied(at + 1, data);
    }
    await projection.flush();
    return counts.set(entries.length, counter.runs);
  } finally {
    performance.now = realNow;
    await projection.close();
    counter.stop();
    removeOwn(directory);
  }
}

/** Counts every SQL statement of this process, in any database. */
function startStatementCounter(): { readonly runs: number; stop(): void } {
  const database = new Database(':memory:');
  const statement = Object.getPrototypeOf(database.prepare('SELECT 1')) as Record<string, unknown>;
  database.close();
  let runs = 0;
  const before = (['run', 'get', 'all'] as const).map((name) => [name, statement[name]] as const);
  for (const [name, original] of before) {
    statement[name] = function counted(this: unknown, ...values: readonly unknown[]): unknown {
      runs += 1;
      return Reflect.apply(original as () => unknown, this, values);
    };
  }
  return {
    get runs() {
      return runs;
    },
    stop() {
      for (const [name, original] of before) statement[name] = original;
    },
  };
}

function createInlineThread(): ProjectionThread {
  return {
    open(path) {
      const { port1, port2 } = new MessageChannel();
      serveProjection(port2);
      port1.postMessage({ path });
      const channel: ProjectionChannel = {
        on: (_event, listener) => port1.on('message', listener),
        once(event, listener) {
          if (event === 'exit') port1.once('close', () => (listener as (code: number) => void)(0));
          return channel;
        },
        postMessage: (message) => port1.postMessage(message),
      };
      return channel;
    },
  };
}
