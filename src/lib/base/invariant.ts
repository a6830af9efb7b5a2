/**
 * The invariants, numbered as in docs/contributing/architecture.md. A violation throws, and the node logs the number
 * and exits with code 70.
 */
export type InvariantId = 'I1' | 'I2' | 'I3' | 'I4' | 'I5' | 'I6' | 'I7' | 'I8' | 'I9' | 'I10' | 'I11';

export class InvariantBroken extends Error {
  readonly invariant: InvariantId;
  constructor(invariant: InvariantId, message: string) {
    super(`${invariant} broken: ${message}`);
    this.name = 'InvariantBroken';
    this.invariant = invariant;
  }
}

export function invariant(condition: boolean, id: InvariantId, message: string): asserts condition {
  if (!condition) throw new InvariantBroken(id, message);
}

/** For the default branch of an exhaustive switch. The compiler checks that it cannot be reached. */
export function unreachable(value: never): never {
  throw new TypeError(`unreachable: ${JSON.stringify(value)}`);
}

/**
 * Whether an error is certainly a bug in xcron. A disk fault never causes such an error, so the operator need not check
 * the disk.
 */
export const isBug = (error: Error): boolean =>
  [InvariantBroken, TypeError, ReferenceError, RangeError].some((kind) => error instanceof kind);
