import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { PRETRAINED_FOLDER } from '@circlet/checkpoint';
import { linkOrCopy } from '@circlet/checkpoint/internal';
import { messageOf, replaceFile } from '@circlet/common';
import { mkdirSync } from '@circlet/common/internal/files';
import type { Job } from './job.ts';

/**
 * Gives a resumed run the pretrained weights and the first model of the run that it resumes, as hard links or copies, so
 * that the earlier run may be deleted. Rank 0 checks their hashes. A failure only warns.
 */
export async function keepPretrainedModel({ options: { resumedRun }, directory, warn }: Job): Promise<void> {
  if (resumedRun === null) return;
  const [from, to] = [join(resumedRun, PRETRAINED_FOLDER), join(directory.path, PRETRAINED_FOLDER)];
  if (!existsSync(from)) return;
  try {
    mkdirSync(to, { recursive: true });
    for (const name of readdirSync(from)) {
      const [source, copy] = [join(from, name), join(to, name)];
      if (!name.endsWith('.safetensors') || existsSync(copy)) continue;
      await replaceFile(copy, (partial) => linkOrCopy(source, partial));
    }
  } catch (error) {
    warn(`Keep ${from}, because it could not be copied: ${messageOf(error)}`);
  }
}
