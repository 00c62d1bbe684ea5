import { loadCore, optionsOf, withNotes } from './call.ts';
import type { ModelOptions } from './model-options.ts';

export interface EmbedOptions extends ModelOptions {
  /** The images to embed: a data set, a folder or one image. For a list of files, name a table of their paths. */
  readonly images: string;
  /** The file to write. Its extension selects the format: `.npy`, `.safetensors` or `.jsonl`. */
  readonly output: string;
  /** Skips the L2 normalisation. */
  readonly raw?: boolean;
  /** The most corrupt images to skip before failing. The default is the recipe's. */
  readonly maxBroken?: number;
}

export interface EmbedResult {
  /** The absolute path of the file. */
  readonly output: string;
  readonly rows: number;
  readonly dimension: number;
  /** The number of corrupt images that were skipped. */
  readonly broken: number;
  /** The number of images that this call embedded. The other rows were reused. */
  readonly embedded: number;
  /** How many images have changed since the file was last written, or null if no file was updated. */
  readonly changes: Readonly<Record<'added' | 'removed' | 'replaced' | 'renamed' | 'relabelled', number>> | null;
  /** The lines that the command prints, with everything that was skipped or assumed. */
  readonly notes: readonly string[];
}

/**
 * Writes the embeddings of images to a file, as `circlet embed` does. An aborted call rejects with the signal's reason, and the same
 * call resumes where it stopped. After the images have changed, the same call updates the file and embeds only what is new.
 *
 * @example
 * const { rows, dimension } = await embed({ model: 'runs/latest', images: 'photos', output: 'photos.npy' });
 */
export async function embed({ onProgress, ...options }: EmbedOptions): Promise<EmbedResult> {
  const core = await loadCore();
  return withNotes(options.signal, onProgress, async (context) =>
    core.runTask('embed', await optionsOf('embed', options), context),
  );
}
