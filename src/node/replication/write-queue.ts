import type { SnapshotMetadata } from '../../raft/messages.ts';
import type { Effect, Input } from '../../raft/ports.ts';
import type { LogStore, LogWrite } from '../../store/log/log-store.ts';
import { SnapshotDamaged, type SnapshotStore } from '../../store/snapshots/snapshot-store.ts';
import type { Transport } from '../../transport/transport.ts';

/**
 * Executes the Raft core's disk writes in order. A snapshot is installed, replacing the state and the log, only when no
 * write is in flight. Until then, later writes are queued and nothing is applied.
 */
type Persist = Extract<Effect, { readonly type: 'persist' }>;

interface WriteQueueOptions {
  readonly write: LogWriter;
  readonly snapshots: SnapshotStore;
  readonly monotonicMs: () => number;
  /** Whether the state is being loaded or flushed, during which it cannot be replaced. */
  readonly isStateBusy: () => boolean;
  readonly completed: (input: Input) => void;
  readonly wrote: (tookMs: number) => void;
  readonly installed: (head: SnapshotMetadata) => void;
  readonly failed: (error: unknown) => void;
}

export class WriteQueue {
  readonly #options: WriteQueueOptions;
  #outstanding = 0;
  #installing: SnapshotMetadata | null = null;
  #waiting: Persist[] = [];

  constructor(options: WriteQueueOptions) {
    this.#options = options;
  }

  get isWriting(): boolean {
    return this.#outstanding > 0;
  }
  get isInstalling(): boolean {
    return this.#installing !== null;
  }

  /**
   * Writes to disk. The write usually completes synchronously; its completion is then pushed to `completedNow`, so that
   * the Raft core sees it in the same turn.
   */
  persist(effect: Persist, completedNow: Input[]): void {
    if (this.#installing !== null) {
      this.#waiting.push(effect);
      return;
    }
    const { write, monotonicMs, completed, wrote, failed } = this.#options;
    const startedAtMs = monotonicMs();
    const durable: Input = { type: 'persisted', persistId: effect.persistId };
    let isSynchronous = true;
    this.#outstanding += 1;
    write(
      effect,
      () => {
        this.#outstanding -= 1;
        wrote(monotonicMs() - startedAtMs);
        if (isSynchronous) completedNow.push(durable);
        else completed(durable);
        this.tryInstall();
      },
      failed,
    );
    isSynchronous = false;
  }

  install(head: SnapshotMetadata): void {
    this.#installing = head;
    this.tryInstall();
  }

  /** Installs the pending snapshot if no write is in flight and the state is idle. */
  tryInstall(): void {
    const head = this.#installing;
    if (head === null || this.#outstanding > 0 || this.#options.isStateBusy()) return;
    this.#outstanding += 1;
    this.#options.snapshots
      .install(head)
      .then(
        () => {
          this.#options.installed(head);
          this.#finishInstall({ type: 'snapshot-installed', snapshotId: head.snapshotId });
        },
        (error: unknown) => {
          if (!(error instanceof SnapshotDamaged)) throw error;
          this.#finishInstall({ type: 'snapshot-refused', snapshotId: head.snapshotId });
        },
      )
      .catch(this.#options.failed);
  }

  #finishInstall(outcome: Input): void {
    const { completed } = this.#options;
    this.#outstanding -= 1;
    this.#installing = null;
    completed(outcome);
    const completedNow: Input[] = [];
    for (const effect of this.#waiting.splice(0)) this.persist(effect, completedNow);
    for (const input of completedNow) completed(input);
  }
}

/**
 * Writes to the log in call order. `durable` is called when a write and all earlier ones are on disk. The writer is
 * injected so that the simulator can delay the disk. A failed write throws or calls `failed`, and the node stops (known
 * bug 24).
 */
export type LogWriter = (write: LogWrite, durable: () => void, failed: (error: Error) => void) => void;

/**
 * Creates a log writer that waits until this turn's messages have been handed to the socket. A write blocks the event
 * loop, so messages behind it would be delayed by an fsync that the peers could have spent on their own writes. If the
 * turn sent nothing, the write is immediate.
 */
export function createDeferredLogWriter(log: LogStore, transport: Pick<Transport, 'whenWritten'>): LogWriter {
  let waiting = 0;
  return (write, durable, failed) => {
    const handedOver = transport.whenWritten();
    // A write must not overtake a deferred one.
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

/** Executes a snapshot effect of the Raft core, and reports its completion as an input. */
export function executeSnapshotEffect(
  snapshots: SnapshotStore,
  effect: SnapshotEffect,
  onCompleted: (input: Input) => void,
  failed: (error: Error) => void,
): void {
  switch (effect.type) {
    case 'make-snapshot':
      snapshots.make().then(
        (head) => onCompleted({ type: 'snapshot-made', head }),
        // The disk is most likely full. The Raft core retries later.
        () => onCompleted({ type: 'snapshot-made', head: null }),
      );
      return;
    case 'read-snapshot': {
      const { to, snapshotId, offset, maxBytes } = effect;
      snapshots.read(snapshotId, offset, maxBytes).then(
        (piece) => onCompleted({ type: 'snapshot-read', to, snapshotId, offset, piece }),
        () => onCompleted({ type: 'snapshot-read', to, snapshotId, offset, piece: null }),
      );
      return;
    }
    case 'write-snapshot': {
      const { head, offset, data, checksum } = effect;
      snapshots
        .write(head, offset, { data, checksum })
        .then(
          (writtenOffset) =>
            onCompleted({ type: 'snapshot-written', snapshotId: head.snapshotId, offset: writtenOffset }),
          failed,
        );
      return;
    }
  }
}
