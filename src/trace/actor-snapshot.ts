/** The live actors of one member, as it reports them to the inspector. */

export type ActorContext = Readonly<Record<string, string | number | boolean | null>>;

export interface ActorTransition {
  readonly atMs: number;
  readonly event: string;
  /** Null if the actor started in `to`. */
  readonly from: string | null;
  readonly to: string;
}

/** The newest actor of a machine. */
export interface ActorSnapshot {
  /** A name in `machines/all.ts`. */
  readonly machine: string;
  readonly state: string;
  /** False once the actor has reached a final state. */
  readonly isActive: boolean;
  readonly context: ActorContext;
  /** The newest transitions, oldest first. */
  readonly transitions: readonly ActorTransition[];
}

export type MemberActors =
  | { readonly status: 'ok'; readonly actors: readonly ActorSnapshot[] }
  /** `actors` is the last report of a member that was shutting down. */
  | { readonly status: 'unreachable'; readonly actors?: readonly ActorSnapshot[] };
