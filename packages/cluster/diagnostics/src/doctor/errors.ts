import { CircletError } from '@circlet/common';

/** The `circlet doctor` on the first host, which leads the network checks, cannot be reached. */
export class PeerUnreachableError extends CircletError {
  readonly code = 'CIRCLET_COORDINATOR_PEER_UNREACHABLE';

  constructor(peer: string, seen: string, remedy: string) {
    super(`no doctor at ${peer}: ${seen}; ${remedy}`);
  }
}
