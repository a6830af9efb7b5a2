/** Tracks which runs of a task are unfinished, from the requests that its target sees. */

/** A callback request, and how the target responds to it. */
export interface ObservedRun {
  readonly executionId: string;
  readonly nodeId: string;
  readonly nominalMs: number;
  readonly dueMs: number;
  readonly atMs: number;
  /** When the target responds with success. Null if it responds at once with an error. */
  readonly succeedsAtMs: number | null;
}

export class UnfinishedRuns {
  /** The last request of each run. A run whose response was lost has no end until it is redelivered. */
  readonly #runs = new Map<string, ObservedRun & { endsAtMs: number }>();

  /** Lists the runs that had not ended by `atMs`. */
  list(atMs: number): readonly ObservedRun[] {
    return [...this.#runs.values()].filter(({ endsAtMs }) => endsAtMs > atMs);
  }

  recordRequest(run: ObservedRun): void {
    this.#runs.set(run.executionId, { ...run, endsAtMs: run.succeedsAtMs ?? run.atMs });
  }

  /** Returns the runs whose responses are lost with these nodes. */
  recordCrash(nodeIds: readonly string[], nowMs: number): readonly ObservedRun[] {
    const lost = [...this.#runs.values()].filter((run) => run.endsAtMs > nowMs && nodeIds.includes(run.nodeId));
    for (const run of lost) run.endsAtMs = Infinity;
    return lost;
  }

  remove({ executionId }: ObservedRun): void {
    this.#runs.delete(executionId);
  }
}
