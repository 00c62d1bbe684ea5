import { CircletError } from '@circlet/common';

/** The doctor that leads the examination of several hosts is not to be had. */
export class PeerUnreachableError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_PEER_UNREACHABLE';

  constructor(peer: string, seen: string, remedy: string) {
    super(`no doctor at ${peer}: ${seen}; ${remedy}`);
  }
}
