/** One vendor's icon set. In the built-in `emoji` data set, a class is one emoji as the different sets draw it. */
export interface EmojiSet {
  /** The set's npm package is `@iconify-json/<name>`. */
  readonly name: string;
  readonly version: string;
  readonly author: string;
  readonly license: string;
}

/**
 * The versions are pinned, and so is the order, which numbers the vendors. All three licences allow training and
 * redistribution with attribution, which every run prints.
 */
export const emojiSets: readonly EmojiSet[] = [
  { name: 'noto', version: '1.2.9', author: 'Google', license: 'Apache-2.0' },
  { name: 'noto-v1', version: '1.2.5', author: 'Google', license: 'Apache-2.0' },
  { name: 'twemoji', version: '1.2.5', author: 'Twitter', license: 'CC-BY-4.0' },
  { name: 'fluent-emoji-flat', version: '1.2.6', author: 'Microsoft', license: 'MIT' },
  { name: 'fluent-emoji-high-contrast', version: '1.2.6', author: 'Microsoft', license: 'MIT' },
  { name: 'emojione', version: '1.2.3', author: 'Emoji One', license: 'CC-BY-4.0' },
  { name: 'emojione-monotone', version: '1.2.1', author: 'Emoji One', license: 'CC-BY-4.0' },
];

/** The pinned versions give these counts. Other counts would mean a different data set, whose metrics are not comparable. */
export const pinnedCounts = { classes: 1219, images: 8161 } as const;

/** A name is a class when at least this many sets draw it. */
export const minSetsPerClass = 5;

/** This is an emoji's height and width in pixels. */
export const emojiSide = 32;
export const emojiImageBytes: number = emojiSide * emojiSide * 3; // 3,072 bytes an image, 25 MB in all
