/**
 * Measures failover time, the period without a leader, from the nodes' log lines. Events are timed when this process
 * reads the line.
 */
export interface FailoverTimer {
  /** Call this when the leader is killed, frozen or partitioned. */
  onLeaderLost(): void;
  /** Call this when the fault has ended and the same node still leads, because no election took place. */
  onLeaderKept(): void;
  onLogLine(nodeId: string, line: string): void;
  readonly tookMs: readonly number[];
}

const LEADER_LINE = /"role":"leader","term":(\d+)/;

export function createFailoverTimer(): FailoverTimer {
  const tookMs: number[] = [];
  let lostAtMs: number | null = null;
  /**
   * The highest term with a known leader. Lines of older terms are ignored, because a line that a node wrote before it
   * was killed may be read afterwards. The lost leader may lead again in a higher term.
   */
  let term = 0;
  return {
    tookMs,
    onLeaderLost() {
      lostAtMs = performance.now();
    },
    onLeaderKept() {
      lostAtMs = null;
    },
    onLogLine(_, line) {
      const leaderTerm = Number(LEADER_LINE.exec(line)?.[1] ?? 0);
      if (leaderTerm <= term) return;
      term = leaderTerm;
      if (lostAtMs !== null) tookMs.push(performance.now() - lostAtMs);
      lostAtMs = null;
    },
  };
}
