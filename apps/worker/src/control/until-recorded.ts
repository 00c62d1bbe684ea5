import type { ControlLink } from './control-link.ts';

/**
 * Reports that this rank has sent all its records of the first `batches` batches. Resolves when every rank has done so
 * and the coordinator has flushed its ledger, the file that records which batches were trained or skipped.
 *
 * @param generation - The number of the current process group, which grows whenever workers join or leave.
 */
export async function untilRecorded(
  link: Pick<ControlLink, 'send' | 'expect'>,
  generation: number,
  batches: number,
  signal: AbortSignal,
): Promise<void> {
  link.send('settled', { batches, generation });
  // A reply to an earlier request may still be queued or be resent, so such replies are skipped.
  for (;;) {
    const answer = await link.expect('recorded', signal);
    if (answer.generation === generation && answer.batches >= batches) return;
  }
}
