import type { MemberId } from '../raft/types.ts';
import type { AnyHost, FaultyWorld } from './faulty-world.ts';
import type { Random } from './random.ts';

const REPLY_MS_MAX = 3;
/**
 * The probability that a running peer is reported absent because its connection has just dropped. This never happens in
 * a healed world.
 */
const NOT_FOUND_CHANCE = 0.1;

/**
 * Simulates a ping through NATS, whose servers report "no responders" if no process is subscribed under the peer's
 * name.
 */
export function pingPeer(
  { hosts, isHealed }: Pick<FaultyWorld, 'hosts' | 'isHealed'>,
  host: AnyHost,
  peer: MemberId,
  random: Random,
): void {
  const isRunning = hosts.some(({ nodeId, process }) => process !== null && peer.startsWith(`${nodeId}/`));
  if (isRunning && (!random.chance(NOT_FOUND_CHANCE) || isHealed)) return;
  host.schedule(random.between(0, REPLY_MS_MAX), () => host.process?.absent(peer));
}
