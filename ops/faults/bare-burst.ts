import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { SENDER_LIMITS } from '../../src/delivery/http/limits.ts';
import { killOnExit, untrackChild } from './child-cleanup.ts';
import { openSink } from './sink.ts';

const SENDER = fileURLToPath(new URL('bare-sender.ts', import.meta.url));
/** The number of nodes that remain when one of three is killed. */
const SENDERS = 2;
/** The warm-up is not measured, because V8 is still compiling the senders' code. */
const WARM_SECONDS = 10;
const SECONDS = 5;

/**
 * Measures the baseline: the sorted arrival delays when undici alone sends this many requests at the start of each
 * second. No cluster on this machine can do better, except by chance.
 */
export async function measureBaselineBurst(requests: number): Promise<readonly number[]> {
  const sink = await openSink(null);
  try {
    const shares = [requests / SENDERS, SENDER_LIMITS.perTargetMax / SENDERS, WARM_SECONDS + SECONDS].map(String);
    const senders = Array.from({ length: SENDERS }, async () => {
      const child = spawn(process.execPath, [SENDER, sink.url, ...shares], { stdio: ['ignore', 'inherit', 'inherit'] });
      killOnExit(child.pid ?? 0);
      const [code] = await once(child, 'exit');
      untrackChild(child.pid ?? 0);
      if (code !== 0) throw new Error(`a bare sender ended with ${code}`);
    });
    await Promise.all(senders);
    const lastMs = Math.max(...sink.callbacks.map(({ scheduledAtMs }) => scheduledAtMs));
    return sink.callbacks
      .filter(({ scheduledAtMs }) => scheduledAtMs > lastMs - SECONDS * 1_000)
      .map(({ receivedAtMs, scheduledAtMs }) => receivedAtMs - scheduledAtMs)
      .sort((a, b) => a - b);
  } finally {
    await sink.close();
  }
}
