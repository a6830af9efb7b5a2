/**
 * Decides when a runner may change or prune schedules. Runners cannot tell which of two files is newer, so they wait
 * until all that are connected have the same.
 *
 * Invariant: the verdict is `agreed` only if observations without a gap have shown this runner's fingerprint, and no
 * other, for AGREEMENT_MS.
 */

export const OBSERVATION_INTERVAL_MS = 5_000;
export const AGREEMENT_MS = 60_000;
/** A runner that was frozen or cut off for longer may have missed another one. */
const GAP_MS_MAX = 3 * OBSERVATION_INTERVAL_MS;
export const LASTING_DISAGREEMENT_MS = 300_000;

/** `lasting` is returned once per LASTING_DISAGREEMENT_MS while files differ. */
type Verdict = 'agreed' | 'waiting' | 'lasting';

export class Agreement {
  readonly #fingerprint: string;
  #streak: { readonly isUnanimous: boolean; sinceMs: number } | null = null;
  #observedAtMs = 0;

  constructor(fingerprint: string) {
    this.#fingerprint = fingerprint;
  }

  /** Takes the fingerprints of all connected runners at a monotonic time. */
  observe(fingerprints: readonly string[], nowMs: number): Verdict {
    const isUnanimous = fingerprints.length > 0 && fingerprints.every((one) => one === this.#fingerprint);
    if (this.#streak?.isUnanimous !== isUnanimous || nowMs - this.#observedAtMs > GAP_MS_MAX)
      this.#streak = { isUnanimous, sinceMs: nowMs };
    this.#observedAtMs = nowMs;
    const ageMs = nowMs - this.#streak.sinceMs;
    if (isUnanimous) return ageMs >= AGREEMENT_MS ? 'agreed' : 'waiting';
    if (ageMs < LASTING_DISAGREEMENT_MS) return 'waiting';
    this.#streak.sinceMs = nowMs;
    return 'lasting';
  }
}
