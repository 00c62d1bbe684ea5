import { once } from 'node:events';
import { describeCrash, EXIT, type RecordedProcess } from '@circlet/common';
import { withLimits } from '@circlet/common/system';

/** A worker that a user started sends this to its parent when it has joined. A join token may expire, but this one does not. */
export interface Joined {
  readonly kind: 'joined';
  readonly coordinator: string;
  /** It is empty if the run needs no token. */
  readonly memberToken: string;
}

/**
 * Waits for a worker that a user started, and returns its exit code. If it crashes, this prints the evidence and sends
 * it to the run's coordinator, which sees only a closed connection.
 */
export async function superviseWorker(child: RecordedProcess): Promise<number> {
  let joined = null as Joined | null;
  child.on('message', (message: Partial<Joined>) => {
    if (message.kind === 'joined') joined = message as Joined;
  });
  const [code] = (await once(child, 'exit')) as [number | null];
  const { crash } = child;
  if (crash !== null) {
    process.stderr.write(`The worker (pid ${crash.pid}) ${withLimits(describeCrash(crash))}.\n`);
    if (joined !== null) {
      const { sendCrash } = await import('../control/send-crash.ts');
      await sendCrash(joined.coordinator, joined.memberToken, crash);
    }
  }
  return code ?? EXIT.FAILURE;
}
