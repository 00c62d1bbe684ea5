import { commandLine, readable, UsageError } from '@circlet/common';
import type { IdentifyOptions } from '@circlet/index';
import type { Command } from '../cli/command.ts';
import {
  calibrationLines,
  FALSE_IDENTIFICATION_RATE,
  INDEX,
  INDEX_MODEL_FLAGS,
  indexCommand,
  THRESHOLD,
} from '../cli/index-command.ts';
import { integer, OUTSIDE_LINKS } from '../cli/shared-flags.ts';
import { type ImageFlags, type IndexFlags, queryIndex } from '../operations/use-index.ts';

export const command: Command<IndexFlags & ImageFlags & IdentifyOptions & { readonly json?: boolean }> = {
  group: 'Use a model',
  summary: 'Name what an image shows, or say unknown',
  description:
    'Gives each image the label of its nearest item in an index, or says that it is unknown. The threshold is calibrated on the index’s own items. The exit code is 0 for both answers.',
  arguments: '[images...]',
  flags: [
    INDEX,
    FALSE_IDENTIFICATION_RATE,
    { ...THRESHOLD, help: `${THRESHOLD.help}, instead of a calibrated one` },
    { name: 'k', value: 'N', help: 'Number of neighbours in the JSON', default: '10', parse: integer(1) },
    { name: 'json', help: 'Print the answers, with neighbours and error rates, as one JSON object on the last line' },
    OUTSIDE_LINKS,
    ...INDEX_MODEL_FLAGS,
  ],
  examples: [
    'identify photo.jpg --index=products',
    'identify visitors --index=staff --false-identification-rate=0.001 --json',
  ],
  run: (flags, images, caller) =>
    indexCommand(
      async (context) => {
        if (images.length === 0)
          throw new UsageError(`Name the images, as in: ${commandLine('identify')} photo.jpg --index=products`);
        const { k, threshold, falseIdentificationRate } = flags;
        const found = await queryIndex(images, flags, context, async (index, { name, vector }) => {
          const answer = await index.identify(vector, { k, threshold, falseIdentificationRate });
          const [nearest] = answer.neighbours;
          const reason =
            nearest === undefined
              ? 'the index is empty'
              : `similarity ${nearest.similarity.toFixed(4)} to item ${nearest.id}`;
          context.onLine(`${readable(name, 200)}: ${answer.label ?? 'unknown'} (${reason})`);
          return { image: name, ...answer };
        });
        found.results
          .slice(-1)
          .flatMap(calibrationLines)
          .forEach((line) => context.onLine(line));
        return found;
      },
      flags.json,
      caller,
    ),
};
