import { copyFileSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { PRETRAINED_FOLDER } from '@circlet/checkpoint';
import { messageOf, replaceFileSync } from '@circlet/common';
import { linkSync, mkdirSync } from '@circlet/common/internal/files';
import type { JobOptions } from './job-options.ts';

/**
 * Gives a resumed run the pretrained weights and the first model of the run that it resumes, as hard links or copies, so
 * that the earlier run may be deleted. Rank 0 checks their hashes. A failure only warns.
 */
export function keepPretrainedModel({ resumedRun }: JobOptions, folder: string, warn: (text: string) => void): void {
  if (resumedRun === null) return;
  const [from, to] = [join(resumedRun, PRETRAINED_FOLDER), join(folder, PRETRAINED_FOLDER)];
  if (!existsSync(from)) return;
  try {
    mkdirSync(to, { recursive: true });
    for (const name of readdirSync(from)) {
      const [source, copy] = [join(from, name), join(to, name)];
      if (!name.endsWith('.safetensors') || existsSync(copy)) continue;
      try {
        linkSync(source, copy);
      } catch {
        replaceFileSync(copy, (partial) => copyFileSync(source, partial));
      }
    }
  } catch (error) {
    warn(`Keep ${from}, because it could not be copied: ${messageOf(error)}`);
  }
}
