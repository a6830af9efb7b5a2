/** A transition that an actor has taken. */
export interface Transition {
  /** Empty if several events lead from `from` to `to`, and the one that occurred was not recorded. */
  readonly event: string;
  readonly from: string;
  readonly to: string;
}

/** The current state of an actor, and the transitions that led to it, oldest first. */
export interface ActorPath {
  readonly current: string;
  readonly path: readonly Transition[];
}
