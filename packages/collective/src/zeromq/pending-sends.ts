import type { FrameHeader } from '@circlet/protocol';
import type { PushLane } from './push-lane.ts';

/** Rejects a process group's unfinished ZeroMQ sends when it fails, because a send to a dead rank waits forever. */
export class PendingSends {
  readonly #rejects = new Set<(error: Error) => void>();
  readonly #failure = new AbortController();

  async send(push: PushLane, header: FrameHeader, payload: Uint8Array): Promise<void> {
    const { signal } = this.#failure;
    signal.throwIfAborted();
    await new Promise<void>((resolve, reject) => {
      this.#rejects.add(reject);
      push
        .send(header, payload, signal)
        .then(resolve, reject)
        .finally(() => this.#rejects.delete(reject));
    });
  }

  /** Rejects the pending and all later sends. */
  fail(error: Error): void {
    this.#failure.abort(error);
    this.#rejects.forEach((reject) => reject(error));
  }
}
