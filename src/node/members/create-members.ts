import type { MemberId } from '../../raft/types.ts';
import type { AskingLeader } from '../log/asking.ts';
import type { MeasuredNote, PeerNote } from '../log/peer-notes.ts';
import type { SharedParts } from '../shared-parts.ts';
import { MembersTold, Sightings } from './cluster-status.ts';
import { InFlightLimits } from './in-flight-limits.ts';
import { LaterStart, type LaterStartOptions } from './later-start.ts';
import { Peers } from './peers.ts';
import { Retiring } from './retiring.ts';
import { Announcing, TakingIn } from './taking-in.ts';

/** Notes of other nodes that are not about members. */
export type OtherNote = Exclude<PeerNote, { readonly kind: 'here' | 'seen' | 'retiring' | 'retired' }>;

interface MembersOptions extends SharedParts, Pick<LaterStartOptions, 'outrun'> {
  readonly asking: AskingLeader;
  readonly noted: (from: MemberId, note: OtherNote) => void;
  /** Whether the state of this node is damaged and has to come from another member. */
  readonly lacksState: () => boolean;
}

export type Members = ReturnType<typeof createMembers>;

/** Creates what this node knows of the other members, and what it tells them about itself. */
export function createMembers(options: MembersOptions) {
  const { transport, clock, identity, replica, events } = options;
  const peers: Peers = new Peers({
    transport,
    clock,
    take: (input) => replica.take(input),
    noted,
    hailed: (said) => takingIn.hailed(said),
    outrun: (incarnation) => laterStart.heard(incarnation),
    dropped: (from, cause) => events.dropped(from, cause),
  });
  const send = (to: MemberId, note: MeasuredNote): void => peers.sendNote(to, note);
  const retiring = new Retiring({ ...options, incarnation: identity.incarnation, send });
  const inFlightLimits = new InFlightLimits(options);
  const sightings = new Sightings({
    ...options,
    inFlight: inFlightLimits.own,
    send: (to, note, isUrgent) => peers.sendNote(to, note, isUrgent),
  });
  const takingIn = new TakingIn(options);
  const announcing = new Announcing(options);
  const laterStart = new LaterStart(options);
  const told = new MembersTold(options);

  function noted(from: MemberId, note: PeerNote): void {
    switch (note.kind) {
      case 'here':
        sightings.here(from, note.httpUrl);
        if (note.inFlight !== undefined) inFlightLimits.record(from, note.inFlight);
        return;
      case 'seen':
        sightings.seen(from, note.members);
        return;
      case 'retiring':
        retiring.heard(from, note.incarnation);
        return;
      case 'retired':
        retiring.answered(from, note.lastIndex);
        return;
      default:
        options.noted(from, note);
    }
  }

  return {
    peers,
    send,
    retiring,
    sightings,
    inFlightLimits,
    takingIn,
    announcing,
    laterStart,
    /** Called after each turn. */
    turned(): void {
      retiring.look();
      sightings.turned();
      takingIn.turned();
      laterStart.turned();
      told.look();
    },
  };
}
