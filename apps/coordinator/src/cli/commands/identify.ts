import { commandLine, readable, UsageError } from '@circlet/common';
import type { Identification, IdentifyOptions } from '@circlet/index';
import { curatorOf } from '@circlet/index/internal';
import { MODEL } from '@circlet/worker/tasks';
import type { Command } from '../command.ts';
import {
  BOX,
  calibrationLines,
  FALSE_IDENTIFICATION_RATE,
  INDEX,
  INDEX_MODEL,
  INDEX_MODEL_FLAGS,
  indexCommand,
  parseBox,
  THRESHOLD,
} from '../index-command.ts';
import { integer, OUTSIDE_LINKS } from '../shared-flags.ts';
import { type ImageFlags, type IndexFlags, queryIndex } from '../../operations/use-index.ts';

export const command: Command<
  IndexFlags & ImageFlags & IdentifyOptions & { readonly json?: boolean; readonly box?: readonly string[] }
> = {
  group: 'Use a model',
  summary: 'Name what an image shows, or say unknown',
  description:
    'Gives each image the label in an index whose photos together fit it best, or says that it is unknown. A face model answers for each face, with its box. The threshold is calibrated on the index’s own items. The exit code is 0 for every answer.',
  arguments: '[images...]',
  flags: [
    INDEX,
    FALSE_IDENTIFICATION_RATE,
    { ...THRESHOLD, help: `${THRESHOLD.help}, instead of a calibrated one` },
    { ...BOX, help: `${BOX.help}; may be repeated`, isRepeatable: true },
    { name: 'k', value: 'N', help: 'Number of neighbours in the JSON', default: '10', parse: integer(1) },
    { name: 'json', help: 'Print the answers, with neighbours and error rates, as one JSON object on the last line' },
    OUTSIDE_LINKS,
    { ...INDEX_MODEL, help: `${MODEL.help}; default: the index’s model` },
    ...INDEX_MODEL_FLAGS.filter((flag) => flag !== INDEX_MODEL),
  ],
  examples: [
    'identify photo.jpg --index=products',
    'identify visitors --index=staff --false-identification-rate=0.001 --json',
  ],
  run: (flags, images) =>
    indexCommand(async (context) => {
      if (images.length === 0)
        throw new UsageError(`Name the images, as in: ${commandLine('identify')} photo.jpg --index=products`);
      const { k, threshold, falseIdentificationRate } = flags;
      const boxes = flags.box?.map(parseBox) ?? [];
      const found = await queryIndex(
        images,
        flags,
        context,
        async (index, { name, bytes, vector, faces }) => {
          const options = { k, threshold, falseIdentificationRate };
          await curatorOf(index).thresholds.settle();
          let answer: Identification;
          if (boxes.length > 0) answer = await index.identify(bytes, { ...options, boxes });
          else if (faces === undefined) answer = await index.identify(vector, options);
          else answer = await index.identifyFaces(faces, options);
          for (const text of answerTexts(answer)) context.onLine(`${readable(name, 200)}: ${text}`);
          return { image: name, ...answer };
        },
        // A face model embeds all faces of a photo, not only the main one.
        'all',
      );
      const warnings = [...new Set(found.results.flatMap((answer) => answer.warnings))];
      const last = found.results.at(-1);
      if (last !== undefined) calibrationLines({ ...last, warnings }).forEach((line) => context.onLine(line));
      return found;
    }, flags.json),
};

function answerTexts(answer: Identification): string[] {
  type Part = Pick<Identification, 'label' | 'similarity' | 'neighbours'>;
  function reasonFor({ similarity, neighbours: [nearest] }: Part): string {
    if (nearest === undefined && answer.boxes === undefined) return 'the index is empty';
    if (nearest === undefined) return `${answer.faces ? 'no face' : 'outside the image'}, or an empty index`;
    if (similarity === null) return 'only faces that are too small are near it';
    return `similarity ${similarity.toFixed(4)}, nearest to item ${nearest.id}`;
  }
  const textOf = (part: Part): string => `${part.label ?? 'unknown'} (${reasonFor(part)})`;
  const parts = answer.boxes ?? answer.faces;
  if (parts === undefined) return [textOf(answer)];
  if (parts.length === 0) return ['no face'];
  return parts.map((part) => `${textOf(part)} in the box ${part.box.map(Math.round).join(',')}`);
}
