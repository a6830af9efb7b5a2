import type { NoteRecord } from '../trace/format.ts';
import { hashText, mix } from './hash.ts';
import type { TraceFile } from './trace-file.ts';

/**
 * A rolling hash of all events in a simulation. It verifies determinism: two runs of one seed must have the same hash.
 */
export interface SimulationTrace {
  readonly hash: number;
  /**
   * Records an event. `node` is a node number, or -1 for the world. `a` and `b` are the event's hashed values. `more`
   * is called only if a trace file is written.
   */
  note(atMs: number, node: number, kind: string, a: number, b: number, more?: () => object): void;
}

export function createSimulationTrace(file: TraceFile | null): SimulationTrace {
  let hash = 0;
  const kinds = new Map<string, number>();
  const codeOf = (kind: string): number => {
    let code = kinds.get(kind);
    if (code === undefined) {
      code = hashText(kind);
      kinds.set(kind, code);
    }
    return code;
  };
  return {
    get hash() {
      return hash;
    },
    note(atMs, node, kind, a, b, more) {
      hash = mix(mix(mix(mix(hash, codeOf(kind) + node), a), b), Math.round(atMs * 1_000));
      file?.note(atMs, node < 0 ? null : `n${node + 1}`, kind, more?.() as NoteRecord['says']);
    },
  };
}
