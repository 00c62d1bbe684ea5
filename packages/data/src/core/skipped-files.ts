import { extname } from 'node:path';
import { readable } from '@circlet/common';

/** These are coarse groups of the reasons below, for a data set's summary. */
export type IgnoredReason = 'hidden' | 'notAnImage' | 'outsideClasses' | 'duplicate';

/** This says why a file is left out. `litter` means hidden and system files, such as `.DS_Store`. */
export type SkipReason =
  | 'litter'
  | 'litterFolder'
  | 'notAnImage'
  | 'unsupportedImage'
  | 'newerReader'
  | 'table'
  | 'brokenLink'
  | 'specialFile'
  | 'emptyFolder'
  | 'outsideClasses'
  | 'outsideSplits'
  | 'noMatch'
  | 'junk'
  | 'distractor'
  | 'unknownLabel'
  | 'notListed'
  | 'incompleteRow'
  | 'sampleWithoutImage'
  | 'duplicate';

/** Each reason has the text that follows "skipped N", and the counter of `ImageDataset.ignored` that it adds to. */
const REASONS: Readonly<Record<SkipReason, readonly [string, IgnoredReason | null]>> = {
  litter: ['hidden or system file(s)', 'hidden'],
  litterFolder: ['hidden, system or tool folder(s)', null],
  notAnImage: ['file(s) without an image extension', 'notAnImage'],
  unsupportedImage: ['image(s) in a format that cannot be decoded (convert to JPEG or PNG)', 'notAnImage'],
  newerReader: ['image(s) that an older reader version does not read (a new run does)', 'notAnImage'],
  table: ['table(s) (to use the labels in one, unpack it if needed and give its path as the data)', 'notAnImage'],
  brokenLink: ['link(s) without a readable target', null],
  specialFile: ['special file(s) such as pipes or devices', null],
  emptyFolder: ['folder(s) without images', null],
  outsideClasses: ['image(s) outside any class folder', 'outsideClasses'],
  outsideSplits: ['image(s) outside the split folders', 'outsideClasses'],
  noMatch: ['image(s) with a name that does not match the name pattern', 'outsideClasses'],
  junk: ['junk image(s) (identity -1)', 'notAnImage'],
  distractor: [
    'distractor(s) (identity 0) outside a gallery (--unknown-labels=keep makes them a class)',
    'outsideClasses',
  ],
  unknownLabel: [
    'image(s) whose label means "not identified" (--unknown-labels=keep makes it a class)',
    'outsideClasses',
  ],
  notListed: ['image(s) that the table does not list', 'outsideClasses'],
  incompleteRow: ['row(s) without a path or a label', 'outsideClasses'],
  sampleWithoutImage: ['sample(s) without an image', 'notAnImage'],
  duplicate: ['repeated name(s)', 'duplicate'],
};

/** The files, folders or table rows that were left out of a data set for one reason. */
export interface SkippedFiles {
  readonly reason: SkipReason;
  readonly count: number;
  readonly examples: readonly string[];
}

/** A reason keeps this many examples, and beyond that one for each further file extension, up to the maximum. */
const MIN_EXAMPLES = 3;
const MAX_EXAMPLES = 8;

/** Counts what a reader leaves out, so that every command can report it. */
export class SkipLog {
  readonly #byReason = new Map<SkipReason, { count: number; examples: string[] }>();

  add(reason: SkipReason, name: string): void {
    const entry = this.#byReason.get(reason) ?? { count: 0, examples: [] };
    this.#byReason.set(reason, entry);
    const { examples } = entry;
    entry.count++;
    // For `unknownLabel`, `name` is the label, which many images share, so it is kept only once.
    if (examples.length >= MAX_EXAMPLES || (reason === 'unknownLabel' && examples.includes(name))) return;
    if (examples.length < MIN_EXAMPLES || examples.every((other) => extname(other) !== extname(name))) {
      examples.push(name);
    }
  }

  copy(): SkipLog {
    const copy = new SkipLog();
    for (const [reason, entry] of this.#byReason) copy.#byReason.set(reason, structuredClone(entry));
    return copy;
  }

  get skipped(): SkippedFiles[] {
    return [...this.#byReason].map(([reason, entry]) => ({ reason, ...entry }));
  }

  get ignored(): Record<IgnoredReason, number> {
    const counts = { hidden: 0, notAnImage: 0, outsideClasses: 0, duplicate: 0 };
    for (const [reason, { count }] of this.#byReason) {
      const [, counter] = REASONS[reason];
      if (counter !== null) counts[counter] += count;
    }
    return counts;
  }

  /** Returns one line of output for each reason. */
  get lines(): string[] {
    return this.skipped.map(({ reason, count, examples }) => {
      const description = REASONS[reason][0].replace('(s)', count === 1 ? '' : 's');
      const names = examples.map((name) => readable(name, 100)).join(', ');
      // The examples of an unknown label are the labels, which many images share.
      const hasMore = count > examples.length && (reason !== 'unknownLabel' || examples.length >= MIN_EXAMPLES);
      return `skipped ${count} ${description}: ${names}${hasMore ? ', …' : ''}`;
    });
  }
}
