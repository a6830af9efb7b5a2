/**
 * Linearizability checker (Herlihy & Wing 1990): could the results that clients saw come from a single copy that
 * handles one call at a time? Each call must take effect between its invocation and its return. A call with an unknown
 * outcome may take effect at any later time, or never. The search is that of Wing & Gong (1993), with Lowe's
 * memoization (2017).
 *
 * A history is linearizable if each object's history is, so pass the history of one object (here, one task) at a time.
 *
 * This file does not depend on the simulator, and also checks histories of real processes.
 */

export interface HistoryOperation<Call, Result> {
  readonly call: Call;
  /**
   * Timestamps may come from any single clock. One call precedes another only if it returned before the other was
   * invoked.
   */
  readonly invokedAt: number;
  readonly outcome: OperationOutcome<Result>;
}

export type OperationOutcome<Result> =
  | { readonly kind: 'ok'; readonly result: Result; readonly returnedAt: number }
  /** The call definitely had no effect, and its response reveals nothing about the object. */
  | { readonly kind: 'refused' }
  /** There was no response, or an inconclusive one. The call may have taken effect, may still do so, or never will. */
  | { readonly kind: 'unknown' };

/** The sequential specification of the object. */
export interface SequentialModel<State, Call, Result> {
  readonly initial: State;
  apply(state: State, call: Call): { readonly state: State; readonly result: Result };
  isSame(expected: Result, seen: Result): boolean;
  /** Whether the call never changes the state. */
  isRead(call: Call): boolean;
  /** Memoization keys: equal states, and calls with the same effect, must map to the same string. */
  keyOf(state: State): string;
  keyOfCall(call: Call): string;
}

export type LinearizabilityVerdict<Call, Result> =
  | { readonly kind: 'linearizable' }
  /**
   * No order of the calls explains the results. `part` is the shortest non-linearizable prefix of the history, ordered
   * by invocation. It omits reads that the contradiction does not need, but keeps every call that may have changed the
   * object, because omitting those would show false anomalies.
   */
  | { readonly kind: 'contradiction'; readonly part: readonly HistoryOperation<Call, Result>[] }
  /** Too many calls overlapped, so the search was aborted. */
  | { readonly kind: 'undecided' };

/** Maximum steps per search. A task's history has a few dozen calls and needs a few hundred steps. */
const STEPS_MAX = 200_000;

export function checkLinearizable<State, Call, Result>(
  history: readonly HistoryOperation<Call, Result>[],
  model: SequentialModel<State, Call, Result>,
): LinearizabilityVerdict<Call, Result> {
  const relevant = history
    .filter(({ call, outcome }) => outcome.kind === 'ok' || (outcome.kind === 'unknown' && !model.isRead(call)))
    .sort((a, b) => a.invokedAt - b.invokedAt);
  const found = hasOrder(relevant, model);
  if (found === null) return { kind: 'undecided' };
  return found ? { kind: 'linearizable' } : { kind: 'contradiction', part: shortestCounterexample(relevant, model) };
}

const returnOf = ({ outcome }: HistoryOperation<unknown, unknown>): number =>
  outcome.kind === 'ok' ? outcome.returnedAt : Number.POSITIVE_INFINITY;

/** Whether a valid order exists, or null if the step limit was reached. `operations` must be sorted by invocation. */
function hasOrder<State, Call, Result>(
  operations: readonly HistoryOperation<Call, Result>[],
  model: SequentialModel<State, Call, Result>,
): boolean | null {
  const done = operations.map(() => false);
  const tried = new Set<string>();
  let steps = 0;

  /**
   * Searches on from the operations marked in `done`. `known` is the number of remaining operations with a known
   * result.
   */
  const search = (state: State, known: number): boolean | null => {
    if (known === 0) return true;
    const key = model.keyOf(state);
    const memoKey = `${key} ${doneKey(done)}`;
    if (tried.has(memoKey)) return false;
    tried.add(memoKey);
    const next: { readonly at: number; readonly state: State; readonly known: number }[] = [];
    const unknown = new Set<string>();
    for (const at of nextCandidates(operations, done)) {
      const { call, outcome } = operations[at] as HistoryOperation<Call, Result>;
      const after = model.apply(state, call);
      steps += 1;
      if (outcome.kind === 'ok' && !model.isSame(after.result, outcome.result)) continue;
      const changes = model.keyOf(after.state) !== key;
      const move = { at, state: after.state, known: outcome.kind === 'ok' ? known - 1 : known };
      // This operation is valid here and changes nothing, so if any valid order exists, one exists in which it comes
      // next.
      if (outcome.kind === 'ok' && !changes) return tryMove(move);
      // An operation with an unknown outcome that changes nothing can be skipped. Of several with the same effect, only
      // the first needs to be tried.
      const isNew = outcome.kind === 'ok' || !unknown.has(model.keyOfCall(call));
      if (outcome.kind === 'unknown') unknown.add(model.keyOfCall(call));
      if (changes && isNew) next.push(move);
    }
    if (steps > STEPS_MAX) return null;
    for (const move of next) {
      const found = tryMove(move);
      if (found !== false) return found;
    }
    return false;
  };
  const tryMove = (move: { readonly at: number; readonly state: State; readonly known: number }): boolean | null => {
    done[move.at] = true;
    const found = search(move.state, move.known);
    done[move.at] = false;
    return found;
  };
  return search(model.initial, operations.filter(({ outcome }) => outcome.kind === 'ok').length);
}

/**
 * Yields the operations that can be linearized next. An operation that started after another one returned cannot
 * precede it.
 */
function* nextCandidates(
  operations: readonly HistoryOperation<unknown, unknown>[],
  done: readonly boolean[],
): Generator<number> {
  let firstReturn = Number.POSITIVE_INFINITY;
  for (const [at, operation] of operations.entries()) {
    if (done[at] !== true) firstReturn = Math.min(firstReturn, returnOf(operation));
  }
  for (const [at, { invokedAt }] of operations.entries()) {
    if (invokedAt > firstReturn) return;
    if (done[at] !== true) yield at;
  }
}

/** Encodes the set of linearized operations as a string. Operations before the first pending one are implied. */
function doneKey(done: readonly boolean[]): string {
  const from = done.indexOf(false);
  let key = `${from}:`;
  for (let at = from; at >= 0 && at < done.length; at += 1) if (done[at] === true) key += `${at},`;
  return key;
}

function shortestCounterexample<State, Call, Result>(
  operations: readonly HistoryOperation<Call, Result>[],
  model: SequentialModel<State, Call, Result>,
): readonly HistoryOperation<Call, Result>[] {
  // Every prefix of a linearizable history is linearizable, so a binary search finds the shortest prefix that is not.
  const returns = operations
    .map(returnOf)
    .filter(Number.isFinite)
    .sort((a, b) => a - b);
  let low = 0;
  let high = returns.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (hasOrder(prefixAt(operations, returns[middle] ?? 0, model), model) === false) high = middle;
    else low = middle + 1;
  }
  let part = prefixAt(operations, returns[high] ?? 0, model);
  for (const operation of part.filter(({ call }) => model.isRead(call))) {
    const without = part.filter((other) => other !== operation);
    if (hasOrder(without, model) === false) part = without;
  }
  return part;
}

/** The prefix of the history at time `endAt`. Operations that had not returned by then count as unknown. */
function prefixAt<State, Call, Result>(
  operations: readonly HistoryOperation<Call, Result>[],
  endAt: number,
  model: SequentialModel<State, Call, Result>,
): readonly HistoryOperation<Call, Result>[] {
  return operations
    .filter(({ invokedAt }) => invokedAt <= endAt)
    .map((operation) =>
      returnOf(operation) <= endAt ? operation : { ...operation, outcome: { kind: 'unknown' } as const },
    )
    .filter(({ call, outcome }) => outcome.kind === 'ok' || !model.isRead(call));
}
