/** The events that report the repair of a corrupt state or log to the operator. */
export interface RecoveryEvents {
  /**
   * The state is corrupt, and an online repair has started. Called again with null when the repair is complete. `lost`
   * names the tasks that could not be salvaged.
   */
  stateRepair(corruption: Error | null, lost?: string | null): void;
  /**
   * This node has no intact copy of the state and is fetching one from another member. `stateRepair` is called on
   * completion.
   */
  fetchingState(why: Error): void;
  /**
   * The log was corrupt, but all its entries were salvaged and rewritten. The corrupt files are in `corruptFilesDir`.
   */
  logSalvaged(corruption: Error, corruptFilesDir: string): void;
}
