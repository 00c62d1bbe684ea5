import { decodeFrame, FRAME, type FrameHeader, ProtocolMessageError } from '@circlet/protocol';
import { type SealInspector, unsealed } from '@circlet/security';
import type { Pull } from 'zeromq';
import type { Frame } from '../edge.ts';
import { FramesLostError } from '../errors.ts';
import { type DecryptFrame, senderOf } from './frame-cipher.ts';
import { freePayload } from './frame-memory.ts';
import type { LaneGuard } from './lane-guard.ts';

/** The ranks that may send to a socket, their run and world size, and how to verify their messages. */
export interface Senders {
  readonly ranks: readonly number[];
  readonly job: string;
  readonly generation: number;
  readonly size: number;
  /** `mode` is `plain`, `authenticated` or `encrypted`. `onStranger` only reports a rejected message. */
  readonly guard: Pick<LaneGuard, 'mode' | 'onStranger'>;
  /** Returns the verifier of a rank's authentication tags, or null if its frames have none. */
  readonly inspector: (rank: number) => SealInspector | null;
  /** The mode `encrypted` needs one for each of these ranks. */
  readonly decryptor?: (rank: number) => DecryptFrame | null;
}

export interface PullListeners {
  /** A frame of any kind from this rank was decrypted. */
  decrypted?(rank: number): void;
  /** One of the expected ranks has sent its HELLO. */
  greeted(rank: number): void;
  /** A HELLO has carried this text. */
  noted?(note: string): void;
  frame(frame: Frame): void;
  /** The rank `origin` has failed the process group, which an ABORT message announces. */
  aborted(origin: number, reason: string): void;
  /** An unexpected peer, which `stranger` describes, has connected, or a message is malformed. Reading stops. */
  failed(error: Error | { readonly stranger: string }): void;
}

/**
 * Reads the frames of one lane, an ordered stream of collective ops, until the socket closes. A sender first identifies
 * itself with a HELLO, which it may repeat. `generation` numbers the process groups of an elastic run.
 */
export async function readLane(socket: Pull, expected: Senders, listeners: PullListeners): Promise<void> {
  const greeted = new Set<number>();
  const tagVerifiers = perSender(expected, expected.inspector);
  const decryptors = perSender(expected, (rank) => expected.decryptor?.(rank) ?? null);
  const isEncrypted = expected.guard.mode === 'encrypted';
  try {
    for await (const received of socket) {
      const parts = isEncrypted ? await decrypt(received, expected, decryptors) : (received as Buffer[]);
      if (isEncrypted) listeners.decrypted?.(senderOf(received[0] as Buffer) as number);
      const header = acceptedHeader(parts, expected, tagVerifiers);
      const [, payload] = parts;
      if (header === null) continue;
      // An ABORT has its reason in `name`. A HELLO has the job in `name`, and the world size in `total`.
      if (header.kind === FRAME.ABORT) {
        listeners.aborted(header.rank, header.name);
      } else if (header.kind === FRAME.DATA && greeted.has(header.rank)) {
        listeners.frame(frameOf(header, payload as Buffer));
      } else if (isHello(header, expected)) {
        greeted.add(header.rank);
        listeners.greeted(header.rank);
        if (payload !== undefined && payload.length > 0) listeners.noted?.(payload.toString());
      } else {
        const stranger = `rank ${header.rank} of job '${header.name}' with ${header.total} ranks`;
        listeners.failed({ stranger });
        return;
      }
    }
  } catch (error) {
    listeners.failed(error as Error);
  }
}

/** Derives a sender's keys at its first frame, because most ranks of a large group never send one. */
function perSender<T>({ ranks }: Senders, create: (rank: number) => T | null): (rank: number) => T | null {
  const known = new Map<number, T | null>();
  return (rank) => {
    if (!known.has(rank) && ranks.includes(rank)) known.set(rank, create(rank));
    return known.get(rank) ?? null;
  };
}

/**
 * Decrypts a frame. Only members can connect, so a frame that does not decrypt was modified in transit. That fails the
 * lane, which also keeps the attacker from sending more.
 *
 * @throws FramesLostError
 */
async function decrypt(
  parts: readonly Buffer[],
  { ranks, guard }: Senders,
  decryptors: (rank: number) => DecryptFrame | null,
): Promise<Buffer[]> {
  const [headerBytes = EMPTY, payload = EMPTY] = parts;
  const sender = senderOf(headerBytes) ?? -1;
  const frame = parts.length === 2 ? await decryptors(sender)?.(headerBytes, payload) : null;
  if (frame) return [frame.header, frame.payload];
  guard.onStranger('forged');
  throw new FramesLostError(ranks.includes(sender) ? sender : (ranks[0] as number));
}

/**
 * Returns a frame's header, or null to drop the frame. Frames of other generations are dropped, and in the mode
 * `authenticated` so is everything without a member's valid tag.
 *
 * @throws FramesLostError, or ProtocolMessageError for a malformed message in the other modes
 */
function acceptedHeader(
  parts: readonly Buffer[],
  { ranks, generation, guard: { mode, onStranger } }: Senders,
  tagVerifiers: (rank: number) => SealInspector | null,
): FrameHeader | null {
  const [headerBytes = EMPTY, payload = EMPTY] = parts;
  let header: FrameHeader;
  try {
    if (parts.length !== 2) throw new ProtocolMessageError(`expected a frame of 2 parts, got ${parts.length}`);
    // `unsealed` strips the authentication tag from the header. The tag is verified below.
    header = decodeFrame(mode === 'authenticated' ? unsealed(headerBytes) : headerBytes);
  } catch (error) {
    if (mode !== 'authenticated') throw error;
    onStranger('junk');
    return null;
  }
  if (header.generation !== generation) {
    onStranger('old-generation');
    return null;
  }
  if (mode !== 'authenticated') return header;
  // A forwarded ABORT names the rank that it started from, and not its sender. It travels only on the ring, where a
  // socket has one possible sender.
  const sender = ranks.length === 1 ? (ranks[0] as number) : header.rank;
  const verdict = tagVerifiers(sender)?.inspect(headerBytes, payload) ?? 'forged';
  // `next` is the expected frame. `lost` is a valid frame that shows that earlier ones are missing.
  if (verdict === 'next') return header;
  if (verdict === 'lost') throw new FramesLostError(sender);
  onStranger(verdict);
  return null;
}

const EMPTY = Buffer.alloc(0);

function isHello(header: FrameHeader, { ranks, job, size }: Senders): boolean {
  return header.kind === FRAME.HELLO && ranks.includes(header.rank) && header.name === job && header.total === size;
}

function frameOf(header: FrameHeader, received: Buffer): Frame {
  // Small payloads share a block of Node's buffer pool, at any offset. Large ones are in ZeroMQ's own aligned memory.
  const spansWholeArrayBuffer = received.byteLength === received.buffer.byteLength;
  const payload = received.byteOffset % Float32Array.BYTES_PER_ELEMENT === 0 ? received : Uint8Array.from(received);
  return { header, payload, free: () => (spansWholeArrayBuffer ? freePayload(received) : undefined) };
}
