import type { NatsConnection } from 'nats';
import type { LossCause } from './counts.ts';
import { canFragment, FrameReassembler, fragmentFrame } from './fragments.ts';
import { FLUSH_THRESHOLD_BYTES, FRAME_BYTES_MAX, PUBLISH_DENIED_TTL_MS, SEND_BUFFER_BYTES_MAX } from './limits.ts';
import { ReconnectingConnection, type ReconnectingOptions } from './reconnecting-connection.ts';

interface FrameConnectionOptions
  extends Pick<ReconnectingOptions, 'access' | 'name' | 'clock' | 'refused' | 'permitted'> {
  readonly pingIntervalMs: number;
  readonly subjects: readonly string[];
  readonly onMessage: (subject: string, data: Uint8Array) => void;
  readonly connected: (server: string) => void;
  /** The connection was lost, possibly along with recently sent messages. */
  readonly disconnected: (disconnectReason: string) => void;
  /** A message handler threw. That is a bug, and the node should stop. */
  readonly failed: (error: Error) => void;
}

/** A NATS connection that carries frames. It reconnects indefinitely, even if the first attempt fails. */
export class FrameConnection {
  readonly #options: FrameConnectionOptions;
  readonly #reconnecting: ReconnectingConnection;
  #connection: NatsConnection | null = null;
  /** The last known reason for being disconnected. */
  #disconnectReason = 'not connected yet';
  /** The last publish that the server denied. */
  #deniedPublish: { readonly what: string; readonly atMs: number } | null = null;
  /** Published bytes that the server has not yet confirmed reading. */
  #unreadBytes = 0;
  #isFlushing = false;
  #pendingWrite: Promise<void> | null = null;
  /** Counts the frames that were fragmented. The count is also the frame's id. */
  #fragmentedFrames = 0;
  readonly #reassembler = new FrameReassembler();

  constructor(options: FrameConnectionOptions) {
    this.#options = options;
    const { clock, subjects, connected } = options;
    this.#reconnecting = new ReconnectingConnection({
      ...options,
      subscriptions: subjects.map((subject) => ({
        subject,
        onMessage: (message) => this.#onMessage(message.subject, message.data),
      })),
      connected: (connection, server) => {
        this.#connection = connection;
        this.#unreadBytes = 0;
        this.#isFlushing = false;
        connected(server);
      },
      disconnected: (disconnectReason) => {
        this.#connection = null;
        this.#disconnectReason = disconnectReason;
        options.disconnected(disconnectReason);
      },
      refused: (what) => {
        if (what.startsWith('publish ')) this.#deniedPublish = { what, atMs: clock.monotonicMs() };
        options.refused(what);
      },
    });
  }

  get isConnected(): boolean {
    return this.#connection?.isClosed() === false;
  }

  /** The largest message that the server accepts. 0 while there is no connection. */
  get messageBytesMax(): number {
    return this.isConnected ? (this.#connection?.info?.max_payload ?? FRAME_BYTES_MAX) : 0;
  }

  /** Describes why this node cannot send or receive. Null if there is no known problem. */
  get problem(): string | null {
    if (!this.isConnected) return `no NATS server is connected (${this.#disconnectReason})`;
    const [deniedSubject] = this.#reconnecting.forbidden;
    if (deniedSubject !== undefined) return `the NATS server does not let this node subscribe to ${deniedSubject}`;
    // Nodes publish constantly, so if publishing is still denied, the server has reported it very recently.
    if (
      this.#deniedPublish === null ||
      this.#options.clock.monotonicMs() - this.#deniedPublish.atMs > PUBLISH_DENIED_TTL_MS
    )
      return null;
    return `the NATS server does not let this node ${this.#deniedPublish.what.replace(' ', ' to ')}`;
  }

  /**
   * Publishes a frame. Returns null on success, otherwise the reason. If `replyTo` is set and `subject` has no
   * subscriber, the server sends an empty "no responders" message to `replyTo`.
   */
  publish(subject: string, frame: Uint8Array, replyTo?: string): LossCause | null {
    const connection = this.#connection;
    if (connection === null || connection.isClosed()) return 'disconnected';
    const bytesMax = this.messageBytesMax;
    const fits = frame.length <= bytesMax;
    if (frame.length > FRAME_BYTES_MAX || !(fits || canFragment(bytesMax))) return 'too-large';
    if (this.#unreadBytes + frame.length > SEND_BUFFER_BYTES_MAX) return 'unread';
    const [first = frame, ...rest] = fits ? [frame] : fragmentFrame(frame, ++this.#fragmentedFrames, bytesMax);
    connection.publish(subject, first, replyTo === undefined ? undefined : { reply: replyTo });
    for (const fragment of rest) connection.publish(subject, fragment);
    this.#unreadBytes += frame.length;
    if (this.#unreadBytes >= FLUSH_THRESHOLD_BYTES && !this.#isFlushing) this.#confirmReadBytes(connection);
    // The NATS client writes to the socket in a microtask that is already queued. This microtask runs after it.
    this.#pendingWrite ??= Promise.resolve().then(() => {
      this.#pendingWrite = null;
    });
    return null;
  }

  /** Resolves once all published frames have reached the socket. Null if they already have. */
  get pendingWrite(): Promise<void> | null {
    return this.#pendingWrite;
  }

  close(): Promise<void> {
    return this.#reconnecting.close();
  }

  /**
   * Flushes to learn how much the server has read. The server processes in order, so its response covers everything
   * published before the flush.
   */
  #confirmReadBytes(connection: NatsConnection): void {
    this.#isFlushing = true;
    const flushedBytes = this.#unreadBytes;
    connection.flush().then(
      () => {
        // The response is for an earlier connection, whose unread bytes are lost.
        if (connection !== this.#connection) return;
        this.#isFlushing = false;
        this.#unreadBytes -= flushedBytes;
        if (this.#unreadBytes >= FLUSH_THRESHOLD_BYTES) this.#confirmReadBytes(connection);
      },
      () => {},
    );
  }

  #onMessage(subject: string, data: Uint8Array): void {
    try {
      const frame = this.#reassembler.reassemble(subject, data);
      if (frame !== null) this.#options.onMessage(subject, frame);
    } catch (error) {
      // The NATS client would only print the error and continue.
      this.#options.failed(error instanceof Error ? error : new Error(String(error)));
    }
  }
}
