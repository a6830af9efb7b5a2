import type { SnapshotMetadata } from '../../raft/messages.ts';
import type { Effect, Input } from '../../raft/ports.ts';
import type { LogStore, LogWrite } from '../../store/log/log-store.ts';
import { SnapshotDamaged, type SnapshotStore } from '../../store/snapshots/snapshot-store.ts';
import type { Transport } from '../../transport/transport.ts';

/**
 * Does what the core wants written, in that order. A snapshot replaces state and log when no write is under way. Until
 * it has, later writes wait and nothing is applied.
 */
type Persist = Extract<Effect, { readonly type: 'persist' }>;

interface DiskWorkOptions {
  readonly write: LogWriter;
  readonly snapshots: SnapshotStore;
  readonly monotonicMs: () => number;
  /** Whether the state is being loaded or flushed. It cannot be replaced then. */
  readonly isStateBusy: () => boolean;
  readonly completed: (input: Input) => void;
  readonly wrote: (tookMs: number) => void;
  readonly installed: (head: SnapshotMetadata) => void;
  readonly failed: (error: unknown) => void;
}

export class DiskWork {
  readonly #options: DiskWorkOptions;
  #outstanding = 0;
  #installing: SnapshotMetadata | null = null;
  #waiting: Persist[] = [];

  constructor(options: DiskWorkOptions) {
    this.#options = options;
  }

  get isWriting(): boolean {
    return this.#outstanding > 0;
  }
  get isInstalling(): boolean {
    return this.#installing !== null;
  }

  /**
   * Writes to the disk. Usually that is done when the call returns. Then the core is told in the same turn, through
   * `atOnce`.
   */
  persist(effect: Persist, atOnce: Input[]): void {
    if (this.#installing !== null) {
      this.#waiting.push(effect);
      return;
    }
    const { write, monotonicMs, completed, wrote, failed } = this.#options;
    const began = monotonicMs();
    const durable: Input = { type: 'persisted', persistId: effect.persistId };
    let calling = true;
    this.#outstanding += 1;
    write(
      effect,
      () => {
        this.#outstanding -= 1;
        wrote(monotonicMs() - began);
        if (calling) atOnce.push(durable);
        else completed(durable);
        this.goOn();
      },
      failed,
    );
    calling = false;
  }

  install(head: SnapshotMetadata): void {
    this.#installing = head;
    this.goOn();
  }

  /** Something has ended that an installation may have waited for. */
  goOn(): void {
    const head = this.#installing;
    if (head === null || this.#outstanding > 0 || this.#options.isStateBusy()) return;
    this.#outstanding += 1;
    this.#options.snapshots
      .install(head)
      .then(
        () => {
          this.#options.installed(head);
          this.#over({ type: 'snapshot-installed', snapshotId: head.snapshotId });
        },
        (error: unknown) => {
          if (!(error instanceof SnapshotDamaged)) throw error;
          this.#over({ type: 'snapshot-refused', snapshotId: head.snapshotId });
        },
      )
      .catch(this.#options.failed);
  }

  #over(outcome: Input): void {
    const { completed } = this.#options;
    this.#outstanding -= 1;
    this.#installing = null;
    completed(outcome);
    const atOnce: Input[] = [];
    for (const effect of this.#waiting.splice(0)) this.persist(effect, atOnce);
    for (const input of atOnce) completed(input);
  }
}

/**
 * Writes in the order of the calls. `durable` is called when a write, and with it all earlier ones, is on disk. It is a
 * port, so that a simulator can let the disk take its time. A write that fails throws or calls `failed`, and the node
 * stops (known bug 24).
 */
export type LogWriter = (write: LogWrite, durable: () => void, failed: (error: Error) => void) => void;

/**
 * Writes after the messages of this turn were handed to the socket. A write blocks the event loop, so messages behind
 * it would be late by an fsync, in which time the others could have written as well. If the turn sent nothing, it
 * writes at once.
 */
export function writeAfterSends(log: LogStore, transport: Pick<Transport, 'whenWritten'>): LogWriter {
  let waiting = 0;
  return (write, durable, failed) => {
    const handedOver = transport.whenWritten();
    // A write must not overtake one that still waits.
    if (handedOver === null && waiting === 0) {
      log.persist(write);
      durable();
      return;
    }
    waiting += 1;
    (handedOver ?? Promise.resolve())
      .then(() => {
        waiting -= 1;
        log.persist(write);
        durable();
      })
      .catch((error: unknown) => failed(error instanceof Error ? error : new Error(String(error))));
  };
}

type SnapshotEffect = Extract<Effect, { readonly type: 'make-snapshot' | 'read-snapshot' | 'write-snapshot' }>;

/** Does with snapshots what the core wants. The core is told when each step is done. */
export function carryOutSnapshot(
  snapshots: SnapshotStore,
  effect: SnapshotEffect,
  arrived: (input: Input) => void,
  failed: (error: Error) => void,
): void {
  switch (effect.type) {
    case 'make-snapshot':
      snapshots.make().then(
        (head) => arrived({ type: 'snapshot-made', head }),
        // Most likely there was no space. The core asks again after a while.
        () => arrived({ type: 'snapshot-made', head: null }),
      );
      return;
    case 'read-snapshot': {
      const { to, snapshotId, offset, maxBytes } = effect;
      snapshots.read(snapshotId, offset, maxBytes).then(
        (piece) => arrived({ type: 'snapshot-read', to, snapshotId, offset, piece }),
        () => arrived({ type: 'snapshot-read', to, snapshotId, offset, piece: null }),
      );
      return;
    }
    case 'write-snapshot': {
      const { head, offset, data, checksum } = effect;
      snapshots
        .write(head, offset, { data, checksum })
        .then((kept) => arrived({ type: 'snapshot-written', snapshotId: head.snapshotId, offset: kept }), failed);
      return;
    }
  }
}
