import { duplexPair } from 'node:stream';
import { answerCallbacks, type Handler } from '../client/receive.ts';
import { qualifyReceiverName, type Receivers } from '../node/start-node.ts';

/** As many callbacks at a time as by URL. */
const PLACES = 64;

/** Connects handlers of this process to its node, as if they were programs. They need no port. */
export async function receiveInside(
  receivers: Pick<Receivers, 'join'>,
  handlers: Readonly<Record<string, Handler>>,
  namespace: string | undefined,
): Promise<void> {
  for (const [name, handler] of Object.entries(handlers)) {
    const { serve } = await answerCallbacks(handler);
    for (let place = 0; place < PLACES; place += 1) {
      const [ofNode, ofHandler] = duplexPair();
      void serve(ofHandler);
      receivers.join(qualifyReceiverName(namespace, name), ofNode);
    }
  }
}
