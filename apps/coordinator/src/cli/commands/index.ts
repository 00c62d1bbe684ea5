import { commandLine, counted, formatCount, isRecord, messageOf, readable, UsageError } from '@circlet/common';
import { type ImageIndex, type IndexItem, MAX_CHECKED_ITEMS, openIndex, type Suspect } from '@circlet/index';
import { curatorOf } from '@circlet/index/internal';
import type { Command } from '../command.ts';
import {
  BOX,
  calibrationLines,
  FALSE_IDENTIFICATION_RATE,
  goneLines,
  INDEX,
  INDEX_MODEL_FLAGS,
  indexCommand,
  type IndexContext,
  itemLine,
  parseBox,
} from '../index-command.ts';
import { KIND, LABEL_FLAGS, OUTSIDE_LINKS } from '../shared-flags.ts';
import { enrol, type EnrolFlags } from '../../operations/enrol.ts';
import { allItems, openWithModel } from '../../operations/use-index.ts';
import { wholeNumber } from '../../cluster/settings/parse-values.ts';

type Flags = EnrolFlags & { readonly falseIdentificationRate?: number; readonly json?: boolean };

interface Action {
  /** The flags that only some actions take. Ignoring one, as in `remove 7 --metadata=…`, would mislead. */
  readonly takes: readonly (keyof typeof OWN_FLAGS | 'arguments')[];
  run(flags: Flags, args: readonly string[], context: IndexContext): Promise<object>;
}

const OWN_FLAGS = {
  label: '--label',
  metadata: '--metadata',
  keepImages: '--keep-images',
  faces: '--faces',
  box: '--box',
  falseIdentificationRate: '--false-identification-rate',
} as const;

/** `add` lists this many new or moved items, and counts the rest. */
const MAX_LISTED = 20;

const ACTIONS: Readonly<Record<string, Action>> = {
  add: { takes: ['arguments', 'label', 'metadata', 'faces', 'keepImages', 'box'], run: add },
  remove: { takes: ['arguments', 'label'], run: remove },
  list: { takes: ['label'], run: list },
  labels: { takes: [], run: labels },
  suspects: { takes: [], run: suspects },
  rename: { takes: ['arguments'], run: (flags, args, context) => relabel('rename', flags, args, context) },
  merge: { takes: ['arguments'], run: (flags, args, context) => relabel('merge', flags, args, context) },
  move: { takes: ['arguments', 'label'], run: move },
  backup: { takes: ['arguments'], run: backup },
  calibrate: { takes: ['falseIdentificationRate'], run: calibrate },
  reembed: { takes: [], run: reembed },
};

export const command: Command<Flags> = {
  group: 'Use a model',
  summary: 'Add, remove and list the things to identify',
  description:
    'Keeps an index of labelled images for identify, search and api. The actions are: add images, folders or data sets; remove ids or a label; list the items; list the labels; list the suspects, which are likely mistakes; rename a label; merge a label into another; move ids to a label; backup to a new folder; calibrate the threshold of identify; and reembed with another model.',
  arguments: '[action] [items...]',
  flags: [
    INDEX,
    { name: 'label', value: 'NAME', help: 'Label to add, remove, list or move to; add’s default: each image’s class' },
    { name: 'metadata', value: 'JSON', help: 'Object to store with each added image', parse: jsonObject },
    { ...BOX, parse: (_flag, text) => parseBox(String(text)) },
    {
      name: 'keep-images',
      help: 'Copy the added files, or their faces or boxes, into the index, which otherwise refers to their paths',
    },
    { ...FALSE_IDENTIFICATION_RATE, help: 'Fraction of strangers that may get a label, which calibrate stores' },
    { name: 'json', help: 'Print the result as one JSON object on the last line' },
    { name: 'faces', help: 'Enrol faces; a new index without --model then uses SFace (docs/use/faces.md)' },
    KIND,
    OUTSIDE_LINKS,
    ...INDEX_MODEL_FLAGS,
    ...LABEL_FLAGS,
  ],
  examples: [
    'index add photos --index=products --model=runs/latest',
    'index add mug.jpg --index=products --label=blue-mug',
    'index add people --index=staff --faces',
    'index list --index=products',
    'index merge bluemug blue-mug --index=products',
    'index remove --index=products --label=blue-mug',
    'index calibrate --index=products --false-identification-rate=0.05',
    'index reembed --index=products --model=runs/better',
  ],
  run(flags, [name = '', ...args]) {
    const action = Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
    if (action === undefined) {
      throw new UsageError(
        `index: expected one of the actions ${Object.keys(ACTIONS).join(', ')}, got '${readable(name, 40)}'.`,
      );
    }
    const keys = Object.keys(OWN_FLAGS) as (keyof typeof OWN_FLAGS)[];
    const strayFlag = keys.find((key) => flags[key] !== undefined && !action.takes.includes(key));
    const strayArgument = action.takes.includes('arguments') ? undefined : args[0];
    const unexpected = strayFlag === undefined ? strayArgument : OWN_FLAGS[strayFlag];
    if (unexpected !== undefined) throw new UsageError(`index ${name} does not take ${unexpected}. Omit it.`);
    return indexCommand((context) => action.run(flags, args, context), flags.json);
  },
};

/** Runs `index add`: it enrols the images, and prints which items were added, moved or replaced. */
async function add(flags: Flags, sources: readonly string[], context: IndexContext): Promise<object> {
  if (sources.length === 0)
    throw new UsageError(`Name the images, as in: ${commandLine('index')} add photos --index=products`);
  const enrolment = await enrol(sources, flags, context);
  const { added, present, broken, moved, replaced, gone, calibration } = enrolment;
  for (const { id, label, image } of added.slice(0, MAX_LISTED))
    context.onLine(itemLine({ id, label, path: image, metadata: {} }));
  for (const { id, label, path } of moved.slice(0, MAX_LISTED))
    context.onLine(
      path === undefined
        ? `Item ${id} is now '${label}'`
        : `Item ${id} has moved to ${readable(path, 500)}${label === undefined ? '' : `, and is now '${label}'`}`,
    );
  for (const { id, path } of replaced)
    context.onLine(`Item ${id} is erased, because another picture has replaced ${readable(path ?? '', 500)}`);
  goneLines(gone, 'are gone, have changed or are labelled unknown').forEach((line) => context.onLine(line));
  const others = [
    present > 0 && `; ${formatCount(present)} already enrolled`,
    moved.length > 0 && `; ${formatCount(moved.length)} moved`,
    broken > 0 && `; ${formatCount(broken)} unreadable`,
  ];
  context.onLine(`Added ${counted(added.length, 'image')}${others.filter(Boolean).join('')}`);
  enrolment.suspects.slice(0, MAX_LISTED).forEach((suspect) => context.onLine(suspectLine(suspect)));
  if (calibration !== null) calibrationLines(calibration).forEach((line) => context.onLine(line));
  return enrolment;
}

async function remove(
  { index: location, label }: Flags,
  args: readonly string[],
  { onLine }: IndexContext,
): Promise<object> {
  if ((label === undefined) === (args.length === 0))
    throw new UsageError('Name either the ids to remove, or a --label.');
  const ids = [...new Set(args.map((id) => wholeNumber('an id (for a label, use --label)', id, 1)))];
  await using index = await openIndex(location);
  const removed = await index.remove(label === undefined ? ids : { label });
  onLine(`Removed ${counted(removed, 'item')}`);
  if (removed > 0) onLine('index add enrols a removed image again, so also take it out of its folder or table.');
  // A typing error must not pass for an erasure.
  if (removed < Math.max(1, ids.length)) {
    const missing = label === undefined ? `${ids.length - removed} of the ids` : `the label '${label}'`;
    throw new UsageError(`${index.location} lacks ${missing}. See what it has with: ${commandLine('index')} list`);
  }
  return { removed };
}

async function list(
  { index: location, label, json }: Flags,
  _args: unknown,
  { onLine }: IndexContext,
): Promise<object> {
  await using index = await openIndex(location);
  const items: IndexItem[] = [];
  for await (const item of allItems(index, label)) {
    if (json === true) items.push(item);
    else onLine(itemLine(item));
  }
  onLine(`${index.location} has ${counted(await index.count(), 'item')}, of model ${index.model.sha256.slice(0, 12)}`);
  return { index: index.location, model: index.model, items };
}

async function labels({ index: location }: Flags, _args: unknown, { onLine }: IndexContext): Promise<object> {
  await using index = await openIndex(location);
  const all = await index.labels();
  for (const { label, count } of all) onLine(`${String(count).padStart(6)}  ${readable(label, 500)}`);
  onLine(`${index.location} has ${counted(all.length, 'label')}`);
  return { index: index.location, labels: all };
}

async function suspects({ index: location }: Flags, _args: unknown, { onLine }: IndexContext): Promise<object> {
  await using index = await openIndex(location);
  const found = await index.suspects();
  found.forEach((suspect) => onLine(suspectLine(suspect)));
  const remedy = found.length === 0 ? '' : `. Correct them with: ${commandLine('index')} move, merge or remove`;
  onLine(`${index.location} has ${counted(found.length, 'likely mistake')}${remedy}`);
  const unchecked = Math.max(0, (await index.count()) - MAX_CHECKED_ITEMS);
  if (unchecked > 0)
    onLine(`Only ${formatCount(MAX_CHECKED_ITEMS)} items were checked, spread evenly over the labels.`);
  return { index: index.location, suspects: found, ...(unchecked > 0 && { unchecked }) };
}

function suspectLine({ kind, item, other }: Suspect): string {
  const [one, another] = [item, other].map(
    ({ id, label, path }) => `${id} ('${readable(label, 500)}'${path === null ? '' : `, ${readable(path, 500)}`})`,
  );
  return {
    misfiled: `Item ${one} fits the label of item ${another} far better than its own`,
    'same-thing': `The labels of the items ${one} and ${another} seem to name one thing`,
    copy: `The items ${one} and ${another} are one image under two labels`,
  }[kind];
}

async function relabel(
  action: 'rename' | 'merge',
  { index: location }: Flags,
  [from, to, ...rest]: readonly string[],
  { onLine }: IndexContext,
): Promise<object> {
  if (from === undefined || to === undefined || rest.length > 0)
    throw new UsageError(`Name two labels, as in: ${commandLine('index')} ${action} 'ann lee' 'Ann Lee' --index=staff`);
  await using index = await openIndex(location);
  const moved = await index[action](from, to);
  onLine(`Moved ${counted(moved, 'item')} from '${from}' to '${to}'`);
  return { moved, ...(await warnOfSpelling(index, to, onLine)) };
}

async function move(
  { index: location, label }: Flags,
  args: readonly string[],
  { onLine }: IndexContext,
): Promise<object> {
  if (label === undefined || args.length === 0)
    throw new UsageError(
      `Name the ids and their new label, as in: ${commandLine('index')} move 7 --label=ann --index=staff`,
    );
  const ids = [...new Set(args.map((id) => wholeNumber('an id', id, 1)))];
  await using index = await openIndex(location);
  const moved = await index.move(ids, label);
  onLine(`Moved ${counted(moved, 'item')} to '${label}'`);
  if (moved === ids.length) return { moved, ...(await warnOfSpelling(index, label, onLine)) };
  throw new UsageError(
    `${index.location} lacks ${ids.length - moved} of the ids. See what it has with: ${commandLine('index')} list`,
  );
}

async function warnOfSpelling(index: ImageIndex, label: string, onLine: IndexContext['onLine']): Promise<object> {
  const warnings = await curatorOf(index).checkSpelling(label);
  for (const { message } of warnings) onLine(message);
  return warnings.length === 0 ? {} : { warnings };
}

async function backup(
  { index: location }: Flags,
  [folder, ...rest]: readonly string[],
  { onLine }: IndexContext,
): Promise<object> {
  if (folder === undefined || rest.length > 0)
    throw new UsageError(`Name one new folder, as in: ${commandLine('index')} backup backups/monday --index=staff`);
  await using index = await openIndex(location);
  await index.backup(folder);
  await using copy = await openIndex(folder);
  const items = await copy.count();
  onLine(`${copy.location} holds a backup of ${counted(items, 'item')}`);
  return { backup: copy.location, items };
}

async function calibrate(flags: Flags, _args: unknown, context: IndexContext): Promise<object> {
  await using opened = await openWithModel(flags, context);
  const calibration = await opened.index.calibrate({ falseIdentificationRate: flags.falseIdentificationRate });
  calibrationLines(calibration).forEach((line) => context.onLine(line));
  return calibration;
}

async function reembed(flags: Flags, _args: unknown, context: IndexContext): Promise<object> {
  if (flags.model === undefined) throw new UsageError('Name the new model, as in: --model=runs/latest');
  const onProgress = (numDone: number, numImages: number): void => {
    context.signal.throwIfAborted();
    context.onProgress?.({ numDone, numImages, numBefore: 0, numBroken: 0 });
  };
  await using opened = await openWithModel(flags, context, { create: false, reembed: true, onProgress });
  const { location, model } = opened.index;
  context.onLine(`${location} now holds the embeddings of model ${model.sha256.slice(0, 12)}`);
  return { index: location, model };
}

function jsonObject(flag: string, text: unknown): object {
  try {
    const value: unknown = JSON.parse(String(text));
    if (isRecord(value)) return value;
    throw new Error('it is no object');
  } catch (cause) {
    throw new UsageError(`${flag}: expected a JSON object such as '{"price": 4}', but ${messageOf(cause)}`, { cause });
  }
}
