import { commandLine, formatCount, UsageError } from '@circlet/common';
import type { Command } from '../command.ts';
import { goneLines, INDEX_MODEL_FLAGS, indexCommand, THRESHOLD } from '../index-command.ts';
import { OUTSIDE_LINKS } from '../shared-flags.ts';
import { group, type GroupFlags } from '../../operations/group.ts';

/** Clusters images by their embeddings. With --index, a new photo that matches a stored label gets that label. */
export const command: Command<GroupFlags & { readonly json?: boolean }> = {
  group: 'Use a model',
  summary: 'Sort unlabelled images or faces into groups',
  description:
    'Groups the images of a folder, or with a face model every face in them. It writes groups.csv, which train and index add read, and groups.html with the pictures. It changes no image. With --index, known labels take their new photos, a second run embeds only what is new, and your corrections last.',
  arguments: '[folder...]',
  flags: [
    { name: 'output', value: 'FOLDER', help: 'Folder for the table and the page', default: 'groups' },
    { name: 'faces', help: 'Group faces; without --model it uses SFace (docs/use/faces.md)' },
    {
      name: 'index',
      value: 'FOLDER|URL',
      help: 'Index that keeps the groups and their names; a missing one is created',
    },
    {
      ...THRESHOLD,
      help: 'Similarity down to which groups merge, instead of the chosen one; lower gives coarser groups',
    },
    ...INDEX_MODEL_FLAGS,
    { name: 'json', help: 'Print the groups as one JSON object on the last line' },
    OUTSIDE_LINKS,
  ],
  examples: ['group photos --model=runs/latest', 'group family --faces --index=album'],
  run: (flags, [source, ...others]) =>
    indexCommand(async (context) => {
      if (source === undefined || others.length > 0)
        throw new UsageError(`Name one folder of images, as in: ${commandLine('group')} photos`);
      const grouping = await group(source, flags, context);
      const { groups, alone, withoutFace, removed, broken, embedded, added, imageRoot, table, page } = grouping;
      goneLines(grouping.gone, 'are gone or have changed').forEach((line) => context.onLine(line));
      const counts = [
        `Groups: ${formatCount(groups.length)}`,
        `in a group: ${formatCount(groups.reduce((sum, { images }) => sum + images.length, 0))}`,
        `alone: ${formatCount(alone.length)}`,
        withoutFace.length > 0 && `photos without a face: ${formatCount(withoutFace.length)}`,
        removed.length > 0 && `removed from the index earlier: ${formatCount(removed.length)}`,
        grouping.forgotten.length > 0 && `alone earlier, and now gone: ${formatCount(grouping.forgotten.length)}`,
        broken > 0 && `unreadable: ${formatCount(broken)}`,
      ];
      context.onLine(counts.filter(Boolean).join('; '));
      if (grouping.threshold !== null) {
        context.onLine(
          `Threshold: ${grouping.threshold.toFixed(2)}. Run again with a lower --threshold for coarser groups, or a higher one for finer groups.`,
        );
      }
      if (flags.index === undefined) {
        context.onLine(`Look at ${page}, and name the groups in ${table}`);
        context.onLine(`train and index add read that table with --image-root=${imageRoot}`);
      } else {
        // A URL may hold a password.
        const index = flags.index.includes('://') ? 'URL' : flags.index;
        context.onLine(`Photos embedded: ${formatCount(embedded)}; items added to the index: ${formatCount(added)}`);
        context.onLine(`Name and correct the groups on the page of: ${commandLine('api')} --index=${index}`);
        context.onLine(`${page} shows them too, and train reads ${table} with --image-root=${imageRoot}`);
      }
      return grouping;
    }, flags.json),
};
