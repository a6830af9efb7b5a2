import type { RaftRoleEvent } from '../../machines/raft-role.ts';
import type { RaftCore } from '../raft/core.ts';
import type { Effect, Input } from '../raft/ports.ts';
import { step } from '../raft/step.ts';
import type { LogIndex } from '../raft/types.ts';
import {
  type NoteRecord,
  type StepRecord,
  TRACE_FORMAT,
  TRACE_VERSION,
  type TraceHeader,
  type TransitionRecord,
} from '../trace/format.ts';
import { RAFT_ROLES } from '../trace/line-schema.ts';
import { sanitizeTraceRecord, stripEntryData } from '../trace/sanitize-line.ts';
import { isIdleStep, type ObservedStep, toStepRecord } from '../trace/step-line.ts';

/** A source of trace lines, such as the tracer of a full node. */
export interface TraceLineSource {
  onRecord: ((line: StepRecord | TransitionRecord) => void) | null;
  setEnabled(on: boolean): void;
}

/** Steps a Raft core and traces each step. */
export interface StepTracer {
  step(core: RaftCore, applied: LogIndex, inputs: readonly Input[]): readonly Effect[];
}

/**
 * Writes a simulation as a trace file, with one line per Raft step and notes for the events in the nodes' environment.
 */
export interface TraceFile {
  writeHeader(clusterId: string, nodes: readonly string[], made: string): void;
  note(atMs: number, node: string | null, kind: string, says: NoteRecord['says']): void;
  /** Writes all further lines of a node. They get the simulator's global time, because the nodes' clocks differ. */
  attach(source: TraceLineSource, worldMs: () => number): void;
  end(): void;
}

export function createTraceFile(write: (line: object) => void): TraceFile {
  let lines = 0;
  const written = new Set<string>();
  const writeLine = (line: NoteRecord | StepRecord | TransitionRecord): void => {
    lines += 1;
    write({ ...line, line: lines });
  };
  /** Entry data is the same on all nodes, so it is written only once. */
  const stripRepeatedData = (line: StepRecord | TransitionRecord): StepRecord | TransitionRecord => {
    if (line.what !== 'step' || line.wrote === undefined) return line;
    const wrote = line.wrote.map((entry) => {
      const key = `${entry.index}/${entry.term}`;
      if (written.has(key)) return stripEntryData(entry);
      written.add(key);
      return entry;
    });
    return { ...line, wrote };
  };
  return {
    writeHeader(clusterId, nodes, made) {
      write({
        format: TRACE_FORMAT,
        version: TRACE_VERSION,
        source: 'sim',
        clusterId,
        nodes,
        made,
      } satisfies TraceHeader);
    },
    note(atMs, node, kind, says) {
      if (COVERED_BY_STEP_LINES.has(kind)) return;
      writeLine({
        what: 'note',
        line: 0,
        atMs: roundToMicroseconds(atMs),
        ...(node === null ? {} : { node }),
        kind,
        ...(says === undefined ? {} : { says }),
      });
    },
    attach(source, worldMs) {
      source.onRecord = (line) =>
        writeLine({ ...sanitizeTraceRecord(stripRepeatedData(line)), atMs: roundToMicroseconds(worldMs()) });
      source.setEnabled(true);
    },
    end() {
      write({ what: 'end', lines });
    },
  };
}

/** Creates a tracer for a process that runs only the consensus core. */
export function createStepTracer(file: TraceFile, node: string, worldMs: () => number): StepTracer {
  let line = 1;
  const source: TraceLineSource = { onRecord: null, setEnabled() {} };
  file.attach(source, worldMs);
  return {
    step(core, applied, inputs) {
      const before = core.role;
      const moves: RaftRoleEvent[] = [];
      core.tracedEvents = moves;
      const effects = step(core, inputs);
      core.tracedEvents = null;
      const atMs = worldMs();
      const observed: ObservedStep = { line, atMs, node, core, applied, before, moves, inputs, effects, refused: [] };
      // The first line is always written, because it records the initial state.
      if (line === 1 || !isIdleStep(observed)) {
        line += 1;
        source.onRecord?.(toStepRecord(observed));
      }
      return effects;
    },
  };
}

const roundToMicroseconds = (ms: number): number => Math.round(ms * 1_000) / 1_000;

/** The note kinds that step lines already cover: messages, roles, writes and applied entries. */
const COVERED_BY_STEP_LINES: ReadonlySet<string> = new Set([
  'pre-vote',
  'pre-vote-answer',
  'vote',
  'vote-answer',
  'append',
  'appended',
  'append-refused',
  'heartbeat',
  'heartbeat-answer',
  'snapshot-chunk',
  'snapshot-received',
  'timeout-now',
  'read-index',
  'read-index-answer',
  'batch',
  ...RAFT_ROLES,
  'dropped',
  'configuration-changed',
  'durable',
  'applied',
]);
