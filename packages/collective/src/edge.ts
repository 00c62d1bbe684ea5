import type { FrameHeader } from '@circlet/protocol';

/** One message between two ranks, which carries a chunk of a tensor. */
export interface Frame {
  readonly header: FrameHeader;
  /** The payload is aligned to 4 bytes. The receiver may keep it and forward it. */
  readonly payload: Uint8Array;
  /** Releases the payload's memory at once. Call it only if the payload is no longer needed and was not forwarded. */
  free(): void;
}

/**
 * An ordered stream of frames. On a ring it sends to the next rank and receives from the previous one. Otherwise it
 * connects two ranks both ways. Frames arrive whole. The collective algorithms know nothing else about the network.
 */
export interface Edge {
  /**
   * Queues a frame. It resolves when the queue has room again, NOT when the bytes have left, so the payload must stay
   * unchanged until the algorithm's data flow proves that the receiver has it. It rejects if the group has failed.
   */
  send(header: FrameHeader, payload: Uint8Array): Promise<void>;
  /**
   * Returns the next frame. It rejects if the group has failed.
   *
   * @param sequence - Ops that share a direct connection at the same time pass their number, and get only their frames.
   */
  receive(sequence?: number): Promise<Frame>;
}

/** A rank's connections to its two neighbors on the ring, and to the peers that the other algorithms need. */
export interface Transport extends AsyncDisposable {
  readonly rank: number;
  readonly size: number;
  /** Whether a payload may be overwritten once its `send` has resolved, because it was encrypted into other memory. */
  readonly copiesPayloads: boolean;
  /** The ring's connections. `bulk` carries gradient buckets, and `urgent` small ops that must not wait for them. */
  readonly lanes: Readonly<Record<'bulk' | 'urgent', Edge>>;
  /** Returns the two-way connection to a rank that the halving-doubling or two-level all-reduce pairs with this one. */
  direct(lane: 'bulk' | 'urgent', peer: number): Edge;
  /** Aborts when the group fails. Its reason is the error that was passed to `fail`, or that a neighbor reported. */
  readonly signal: AbortSignal;
  /** Registers a listener that is called once, with the peer's rank, when a neighbor is lost. */
  onPeerLost(listener: (peer: number) => void): void;
  /** Sends a short text to the next rank, outside the order of the lanes. */
  sendNote(note: string): void;
  /** Sets the listener for the previous rank's notes. */
  onNote(listener: (note: string) => void): void;
  /** Sends a frame to any rank, outside the order of the lanes. It connects to that rank if necessary. */
  post(peer: number, header: FrameHeader, payload: Uint8Array): Promise<void>;
  /** Sets the listener for the frames that other ranks post. */
  onPost(listener: (frame: Frame) => void): void;
  /** Closes the connection to a rank, if only `post` has used it. All frames on it must have arrived. */
  hangUp(peer: number): void;
  /** Makes pending and later receives reject, so that nothing waits for a failed group. */
  fail(error: Error): void;
}
