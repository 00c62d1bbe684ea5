import { EXIT } from '@circlet/common';
import type { Caller } from '../caller.ts';
import type { Command } from '../cli/command.ts';
import { DEVICE, FLIP, KIND, LABEL_FLAGS, MODEL, OUTSIDE_LINKS, PLUGIN, THREADS } from '../cli/shared-flags.ts';
import { runInWorker } from '../processes/worker-program.ts';

/** Flags of `embed`, as text. */
export interface EmbedFlags {
  readonly plugin?: readonly string[];
  readonly model: string;
  readonly images: string;
  readonly output: string;
  readonly kind: string;
  readonly flip?: boolean;
  readonly raw?: boolean;
  readonly maxBroken?: string;
  readonly threads?: string;
  readonly device?: string;
  readonly outsideLinks?: boolean;
  readonly json?: boolean;
}

export const command: Command<EmbedFlags> = {
  group: 'Use a model',
  summary: 'Write the embeddings of images to a file',
  description:
    'Writes the embeddings of images to a file, for other programs or for the command search. After an interruption, the same command resumes.',
  flags: [
    MODEL,
    PLUGIN,
    {
      name: 'images',
      value: 'PATH',
      help: 'Images to embed: a data set (docs/data.md), a folder or one image',
      isRequired: true,
    },
    {
      name: 'output',
      value: 'FILE',
      help: 'File to write, ending in .npy, .safetensors or .jsonl (docs/file-formats.md)',
      isRequired: true,
    },
    KIND,
    OUTSIDE_LINKS,
    FLIP,
    { name: 'raw', help: 'Write the embeddings without L2 normalisation' },
    { name: 'max-broken', value: 'N', help: 'Most corrupt images to skip before failing; default: the recipe’s' },
    {
      name: 'json',
      help: 'Print the numbers of rows and corrupt images, and the speed, as one JSON object on the last line',
    },
    THREADS,
    DEVICE,
    ...LABEL_FLAGS,
  ],
  examples: ['embed --model=runs/latest --images=photos --output=photos.npy'],
  run: (flags, _args, caller) => embed(flags, caller),
};

/** Writes embeddings into a file. Returns the exit code. @throws RunFailedError when that crashed */
async function embed(flags: EmbedFlags, caller?: Caller): Promise<number> {
  const code = await runInWorker('embed', flags, 'embeds', caller);
  if (code === EXIT.INTERRUPTED)
    process.stdout.write('The command was interrupted. Run it again to resume from here.\n');
  return code;
}
