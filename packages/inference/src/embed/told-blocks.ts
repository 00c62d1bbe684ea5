import type { EmbeddedBlock } from './embed-images.ts';
import { type EmbedProgress, type ProgressStream, progressTeller } from './progress-line.ts';

/** Passes blocks on, and shows how many images whoever takes them is done with. @param before what was done when it began */
export async function* toldBlocks(
  blocks: AsyncIterable<EmbeddedBlock>,
  stream: ProgressStream,
  before: Omit<EmbedProgress, 'numDone'>,
  onProgress?: (progress: EmbedProgress) => void,
): AsyncGenerator<EmbeddedBlock> {
  const progress = progressTeller(stream, () => performance.now());
  let { numBroken } = before;
  try {
    for await (const block of blocks) {
      yield block;
      numBroken += block.broken.length;
      const done = { ...before, numDone: block.next, numBroken };
      progress.tell(done);
      onProgress?.(done);
    }
  } finally {
    progress.end();
  }
}
