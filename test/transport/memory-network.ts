import type { MemberId } from '../../src/raft/types.ts';
import { createTransportCounts } from '../../src/transport/counts.ts';
import type { PeerBatch, Transport, TransportListener } from '../../src/transport/transport.ts';

/** An in-process transport for tests. Messages arrive in order, one event loop turn later, unless their link is cut. */
export interface MemoryNetwork {
  /** Creates a member's transport. `incarnation` is passed to the receivers of its messages. */
  join(self: MemberId, incarnation?: number): Transport;
  /** Cuts one direction: messages from `from` no longer reach `to`. */
  cut(from: MemberId, to: MemberId): void;
  heal(): void;
}

export function createMemoryNetwork(defer: (run: () => void) => void = setImmediate): MemoryNetwork {
  const listeners = new Map<MemberId, TransportListener>();
  const cuts = new Set<string>();
  const linkOf = (from: MemberId, to: MemberId): string => `${from} ${to}`;

  function deliver(from: MemberId, to: MemberId, batch: PeerBatch, incarnation?: number): void {
    if (!cuts.has(linkOf(from, to))) listeners.get(to)?.received(from, batch, incarnation);
  }

  return {
    join(self, incarnation) {
      let isOpen = true;
      const counts = createTransportCounts();
      return {
        send(to, batch) {
          if (!isOpen) return;
          counts.sentMessages += 1;
          counts.sentBytes += JSON.stringify(batch).length;
          // Copy the batch, as a real network would: later mutations by the sender must not reach the receiver.
          const copy = structuredClone(batch);
          defer(() => deliver(self, to, copy, incarnation));
        },
        probe(peer, batch) {
          this.send(peer, batch);
          defer(() => {
            if (isOpen && !listeners.has(peer)) listeners.get(self)?.absent(peer);
          });
        },
        broadcast(broadcast) {
          if (!isOpen) return;
          const copy = structuredClone(broadcast);
          defer(() => {
            for (const [to, listener] of listeners) {
              if (to !== self && !cuts.has(linkOf(self, to))) listener.onDiscovery(copy);
            }
          });
        },
        listen: (listener) => void listeners.set(self, listener),
        whenWritten: () => null,
        detectDuplicateProcess: async () => false,
        counts: () => counts,
        connectionProblem: () => null,
        async close() {
          isOpen = false;
          listeners.delete(self);
        },
      };
    },
    cut: (from, to) => void cuts.add(linkOf(from, to)),
    heal: () => cuts.clear(),
  };
}
