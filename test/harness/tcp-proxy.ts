import { connect, createServer, type Socket } from 'node:net';
import { portOf } from './ports.ts';

/**
 * A fault-injecting TCP proxy between a node and its broker. When a partition heals, all buffered data arrives late and
 * at once, as with TCP: nothing is lost from the stream.
 */
export interface TcpProxy {
  readonly port: number;
  /** Partitions one or both directions by buffering all data, on existing and new connections. */
  cut(direction: LinkDirection): void;
  /** Adds this much latency in each direction. */
  slow(delayMs: number): void;
  /** Resets every connection. */
  reset(): void;
  heal(): void;
  close(): Promise<void>;
}

export type LinkDirection = 'to-broker' | 'from-broker' | 'both';

interface Pipe {
  readonly from: Socket;
  readonly direction: 'to-broker' | 'from-broker';
  /** Flushes the buffered data. */
  release(): void;
}

export async function openTcpProxy(targetPort: number): Promise<TcpProxy> {
  let cutDirection: LinkDirection | null = null;
  let delayMs = 0;
  const pipes = new Set<Pipe>();
  const isCut = (direction: Pipe['direction']): boolean => cutDirection === 'both' || cutDirection === direction;

  function pipe(from: Socket, to: Socket, direction: Pipe['direction']): void {
    /** The buffered chunks. New data queues behind them to preserve the order. */
    const buffered: { readonly dueMs: number; readonly chunk: Buffer }[] = [];
    let timer: NodeJS.Timeout | null = null;
    const drain = (): void => {
      timer = null;
      if (isCut(direction)) return;
      const nowMs = performance.now();
      for (let next = buffered[0]; next !== undefined && next.dueMs <= nowMs; next = buffered[0]) {
        buffered.shift();
        to.write(next.chunk);
      }
      if (buffered[0] !== undefined) timer = setTimeout(drain, buffered[0].dueMs - nowMs);
    };
    from.on('data', (chunk: Buffer) => {
      if (delayMs === 0 && buffered.length === 0 && !isCut(direction)) to.write(chunk);
      else {
        buffered.push({ dueMs: performance.now() + delayMs, chunk });
        if (timer === null) drain();
      }
    });
    const own: Pipe = { from, direction, release: drain };
    pipes.add(own);
    from.on('close', () => {
      pipes.delete(own);
      if (timer !== null) clearTimeout(timer);
      to.destroy();
    });
    from.on('error', () => {});
  }

  const server = createServer((downstream) => {
    const upstream = connect({ port: targetPort, host: '127.0.0.1' });
    downstream.setNoDelay(true);
    upstream.setNoDelay(true);
    pipe(downstream, upstream, 'to-broker');
    pipe(upstream, downstream, 'from-broker');
  });
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  const release = (): void => {
    for (const { release: flush } of pipes) flush();
  };
  const reset = (): void => {
    for (const { from } of pipes) from.resetAndDestroy();
  };
  return {
    port: portOf(server),
    cut(direction) {
      cutDirection = direction;
    },
    slow(ms) {
      delayMs = ms;
    },
    reset,
    heal() {
      cutDirection = null;
      delayMs = 0;
      release();
    },
    close() {
      reset();
      return new Promise((closed) => server.close(() => closed()));
    },
  };
}
