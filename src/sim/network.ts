import type { EventQueue } from './event-queue.ts';
import type { Random } from './random.ts';

/**
 * Simulates NATS as the members see it (invariant I2). Within one connection, messages between two nodes stay in order.
 * They may be lost, duplicated, or delayed and delivered in a burst, and a reconnect may reorder them. Addresses are
 * node numbers, because a NATS subject names a node, not an instance.
 */
export interface Network<Message> extends NetworkFaults {
  send(from: number, to: number, incarnation: number, message: Message): void;
}

/** The faults that can be injected into the network. They are independent of the message type. */
export interface NetworkFaults {
  /** The latency, loss and duplication that apply from now on. */
  conditions: NetworkConditions;
  /** Blocks one direction of a link. Calls nest: the link reopens after one `open` per `block`. */
  block(from: number, to: number): void;
  open(from: number, to: number): void;
  /** Buffers the messages in one direction. `release` delivers them in one burst. */
  hold(from: number, to: number): void;
  release(from: number, to: number): void;
  /** Gives the node a new connection. Messages that are still in flight may arrive after later ones. */
  reconnect(node: number): void;
  /** Opens all links and delivers the buffered messages. */
  heal(): void;
}

export interface NetworkConditions {
  readonly delayMinMs: number;
  readonly delayMaxMs: number;
  /** The probabilities of loss and duplication per message. */
  readonly loss: number;
  readonly duplication: number;
}

const HEALTHY_CONDITIONS: NetworkConditions = { delayMinMs: 0.2, delayMaxMs: 1.5, loss: 0, duplication: 0 };

interface Link {
  blocked: number;
  held: number;
  readonly buffered: (() => void)[];
  lastArrivalMs: number;
}

/** The maximum delay of a duplicate. */
const DUPLICATE_DELAY_MS_MAX = 40;
/** Messages beyond this buffer limit are lost, as on a broken connection. */
const BUFFERED_MAX = 2_000;

export function createNetwork<Message>(
  nodes: number,
  queue: EventQueue,
  random: Random,
  deliver: (to: number, incarnation: number, message: Message) => void,
): Network<Message> {
  const links: Link[] = Array.from({ length: nodes * nodes }, () => ({
    blocked: 0,
    held: 0,
    buffered: [],
    lastArrivalMs: 0,
  }));
  const link = (from: number, to: number): Link => {
    const found = links[from * nodes + to];
    if (found === undefined) throw new RangeError(`no link from ${from} to ${to}`);
    return found;
  };

  const network: Network<Message> = {
    conditions: HEALTHY_CONDITIONS,
    send(from, to, incarnation, message) {
      const channel = link(from, to);
      const { delayMinMs, delayMaxMs, loss, duplication } = network.conditions;
      if (channel.blocked > 0 || random.chance(loss)) return;
      const arrive = (): void => {
        if (channel.blocked === 0) deliver(to, incarnation, message);
      };
      const transmit = (): void => {
        const atMs = Math.max(channel.lastArrivalMs, queue.nowMs + random.between(delayMinMs, delayMaxMs));
        channel.lastArrivalMs = atMs;
        queue.after(atMs - queue.nowMs, arrive);
      };
      if (random.chance(duplication)) queue.after(random.next() * DUPLICATE_DELAY_MS_MAX, arrive);
      if (channel.held === 0) transmit();
      else if (channel.buffered.length < BUFFERED_MAX) channel.buffered.push(transmit);
    },
    block(from, to) {
      link(from, to).blocked += 1;
    },
    open(from, to) {
      const channel = link(from, to);
      channel.blocked = Math.max(0, channel.blocked - 1);
    },
    hold(from, to) {
      link(from, to).held += 1;
    },
    release(from, to) {
      const channel = link(from, to);
      channel.held = Math.max(0, channel.held - 1);
      if (channel.held === 0) for (const transmit of channel.buffered.splice(0)) transmit();
    },
    reconnect(node) {
      for (let other = 0; other < nodes; other += 1) {
        link(node, other).lastArrivalMs = 0;
        link(other, node).lastArrivalMs = 0;
      }
    },
    heal() {
      network.conditions = HEALTHY_CONDITIONS;
      for (const channel of links) {
        channel.blocked = 0;
        channel.held = 0;
        for (const transmit of channel.buffered.splice(0)) transmit();
      }
    },
  };
  return network;
}
