import { CircletError } from '@circlet/common';
import { readable } from '@circlet/protocol';

/** Messages are truncated and escaped, because the names and reasons in them come from other ranks. */
const MAX_CHARACTERS = 1_500;

/**
 * The base class of a collective op's failures. After one, the process group is unusable on all ranks and must be
 * formed again. docs/reference/errors.md has the remedy for each code.
 */
export abstract class CollectiveError extends CircletError {
  abstract override readonly code: `CIRCLET_COLLECTIVE_${string}`;

  constructor(message: string) {
    super(readable(message, MAX_CHARACTERS));
  }
}

/** The rank, op and phase in which a failure was noticed. */
export interface FailureSite {
  readonly rank: number;
  readonly name: string;
  readonly phase: string;
}

const describeSite = ({ rank, name, phase }: FailureSite): string => `rank ${rank}, in ${phase} of '${name}'`;

/** The connection to a neighbor was closed. */
export class PeerLostError extends CollectiveError {
  readonly code = 'CIRCLET_COLLECTIVE_PEER_LOST';
  readonly peer: number;

  constructor(peer: number, site: FailureSite) {
    super(
      `the connection to rank ${peer} was lost (seen by ${describeSite(site)}); the process group must be formed again without it`,
    );
    this.peer = peer;
  }
}

/** A neighbor is still connected, but has sent nothing within the timeout. */
export class PeerSilentError extends CollectiveError {
  readonly code = 'CIRCLET_COLLECTIVE_PEER_SILENT';
  readonly peer: number;

  constructor(peer: number, waitedMs: number, site: FailureSite) {
    super(
      `rank ${peer} sent nothing for ${Math.round(waitedMs)} ms (seen by ${describeSite(site)}); the process group must be formed again without it`,
    );
    this.peer = peer;
  }
}

/** A rank aborted the process group, for the given reason. */
export class GroupAbortedError extends CollectiveError {
  readonly code = 'CIRCLET_COLLECTIVE_ABORTED';
  /** The rank that aborted first. */
  readonly origin: number;
  readonly reason: string;

  constructor(origin: number, reason: string) {
    super(`rank ${origin} aborted the process group: ${reason}`);
    this.origin = origin;
    this.reason = reason;
  }
}

/** Two neighbors called different collective ops. */
export class CollectiveMismatchError extends CollectiveError {
  readonly code = 'CIRCLET_COLLECTIVE_MISMATCH';

  constructor(rank: number, localOp: string, peer: number, peerOp: string) {
    super(
      `rank ${rank} is in ${localOp}, rank ${peer} in ${peerOp}; all ranks must run the same program with the same recipe`,
    );
  }
}

/** Authenticated or encrypted messages between ranks (frames) were lost or modified in transit. */
export class FramesLostError extends CollectiveError {
  readonly code = 'CIRCLET_COLLECTIVE_FRAMES_LOST';
  readonly peer: number;

  constructor(peer: number) {
    super(
      `frames from rank ${peer} were lost or corrupted in transit; check the network. The process group must be formed again`,
    );
    this.peer = peer;
  }
}

/** A collective op or a process group was given invalid arguments. */
export class CollectiveArgumentError extends CollectiveError {
  readonly code = 'CIRCLET_COLLECTIVE_ARGUMENT';

  constructor(problem: string) {
    super(problem);
  }
}

/** The ranks could not connect to each other. */
export class ConnectError extends CollectiveError {
  readonly code = 'CIRCLET_COLLECTIVE_CONNECT';
  readonly peer: number;

  constructor(rank: number, peer: number, problem: string) {
    super(
      `rank ${rank} cannot form a ring with rank ${peer}: ${problem}; check that the hosts reach each other on the addresses given`,
    );
    this.peer = peer;
  }
}
