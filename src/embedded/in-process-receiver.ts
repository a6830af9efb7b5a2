import { duplexPair } from 'node:stream';
import { createCallbackServer, type Handler } from '../client/receive.ts';
import { qualifyReceiverName, type ReceiverRegistry } from '../node/startup/start-node.ts';

/** The concurrency of an in-process worker, which equals the default for an HTTP target. */
const RECEIVER_SLOTS = 64;

/**
 * Connects in-process handlers to the embedded node as if they were remote workers, over in-memory streams instead of a
 * port.
 */
export async function connectInProcessReceivers(
  receivers: Pick<ReceiverRegistry, 'join'>,
  handlers: Readonly<Record<string, Handler>>,
  namespace: string | undefined,
): Promise<void> {
  for (const [name, handler] of Object.entries(handlers)) {
    const { serve } = await createCallbackServer(handler);
    for (let slot = 0; slot < RECEIVER_SLOTS; slot += 1) {
      const [nodeSide, handlerSide] = duplexPair();
      void serve(handlerSide);
      receivers.join(qualifyReceiverName(namespace, name), nodeSide);
    }
  }
}
