/**
 * Why an unauthorized peer or its data was rejected. The list is fixed, because its values are metric labels. A frame
 * is a message between two ranks, and a member is a worker that has joined the job.
 *
 * - `no-keys`: the peer has no keys, has another job's, or does not speak ZeroMQ.
 * - `unknown-key`: the key was never issued, or belongs to no member.
 * - `expired-token`: the join token has expired.
 * - `junk`: the bytes are neither a frame nor a control message.
 * - `forged`: the frame's authentication tag is not valid for its sender, job and generation.
 * - `replayed`: the frame was received before.
 * - `old-generation`: the frame is from an earlier process group, before a worker joined or left.
 * - `not-a-member`: a control message came from a connection that has not joined.
 * - `http`: an HTTP request had the wrong token or exceeded a limit.
 */
export type StrangerReason = (typeof STRANGER_REASONS)[number];

export const STRANGER_REASONS = [
  'no-keys',
  'unknown-key',
  'expired-token',
  'junk',
  'forged',
  'replayed',
  'old-generation',
  'not-a-member',
  'http',
] as const;

export type OnStranger = (reason: StrangerReason) => void;

export interface StrangerListeners {
  /** Called for every rejection, to update a metric. */
  readonly count: OnStranger;
  /** Called for the 1st, 10th, 100th and so on of each reason, so that a flood of rejections does not flood the log. */
  readonly tell: (reason: StrangerReason, numSoFar: number) => void;
}

/** Returns a listener that counts rejections by reason. */
export function countStrangers({ count, tell }: StrangerListeners): OnStranger {
  const counts = new Map<StrangerReason, number>();
  return (reason) => {
    const numSoFar = (counts.get(reason) ?? 0) + 1;
    counts.set(reason, numSoFar);
    count(reason);
    if (Number.isInteger(Math.log10(numSoFar))) tell(reason, numSoFar);
  };
}

const SENTENCES: Readonly<Record<StrangerReason, string>> = {
  'no-keys': 'a connection was rejected, because it lacks the keys of this job or its handshake timed out',
  'unknown-key': 'a connection with an unknown key was rejected',
  'expired-token': 'a worker with an expired join token was rejected; give it the newest token',
  junk: 'data that is not a Circlet message was dropped',
  forged: 'a frame that failed authentication was dropped',
  replayed: 'a replayed frame was dropped',
  'old-generation': 'a frame of an earlier generation was dropped',
  'not-a-member': 'a message of a connection that has not joined was dropped',
  http: 'a request for a page was refused: wrong token, or beyond a limit',
};

/** Returns the log message of a rejection, such as `a replayed frame was dropped (10 so far)`. */
export function strangerSentence(reason: StrangerReason, numSoFar: number): string {
  return `${SENTENCES[reason]}${numSoFar === 1 ? '' : ` (${numSoFar} so far)`}`;
}
