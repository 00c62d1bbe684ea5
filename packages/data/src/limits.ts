/** Of an image file, or of an entry of a zip file packed or unpacked. What claims to be larger is damage or an attack. */
export const MAX_IMAGE_BYTES: number = 256 * 2 ** 20;

/** Of an image, height times width, before it is brought to the size of the training: 8,192 × 8,192. */
export const MAX_IMAGE_PIXELS: number = 2 ** 26;

/** Of an entry's name in a zip file, in UTF-8. */
export const MAX_ENTRY_NAME_BYTES = 1_024;

/** Folders within each other below the data, in a folder or a zip file. */
export const MAX_FOLDER_DEPTH = 32;

/** Ways in which links may lead to one folder: folders full of links to each other have more ways than a walk can ever go. */
export const MAX_WAYS_TO_FOLDER = 16;

/** Of a line in a list: a path and some numbers. */
export const MAX_LINE_BYTES: number = 2 ** 16;

/** Of opcodes in a pickle: the largest verification set has some ten for each of its 14,000 images. */
export const MAX_PICKLE_STEPS: number = 2 ** 22;

/** Of the description of a prepared set: it names up to 8,192 shards. */
export const MAX_MANIFEST_BYTES: number = 2 ** 24;

/** Of a MATLAB file, and of an array in it, unpacked: Cars196's annotations have half a megabyte. */
export const MAX_MAT_BYTES: number = 64 * 2 ** 20;

/** Of a file of CUHK03's splits: 20 of 14,000 images, with some 200 bytes for each, are 56 MB. */
export const MAX_SPLITS_BYTES: number = 256 * 2 ** 20;

/** Of a small member of a WebDataset shard: a label or a description. */
export const MAX_MEMBER_BYTES: number = 2 ** 20;

/** Arrays within each other in a MATLAB file: Cars196's have three. */
export const MAX_MAT_DEPTH = 16;

/** Shards that a range such as `data-{000000..000146}.tar` stands for. */
export const MAX_WEBDATASET_SHARDS: number = 2 ** 16;

/** Labels of one image in RecordIO and TFRecord: more than any data set has. */
export const MAX_LABELS = 16;

/** Of a text in a pickle, where it may be the name of something. */
export const MAX_PICKLE_TEXT_BYTES = 4_096;

/** Of an image's name in a prepared set, in UTF-8. */
export const MAX_PREPARED_NAME_BYTES = 4_096;

/** Shards of a prepared set: an entry of its index has 13 bits for one. */
export const MAX_PREPARED_SHARDS: number = 2 ** 13;

/** A CSV, TSV or JSON Lines table is read whole. A million rows of paths and labels take about 50 MB. */
export const MAX_TABLE_BYTES: number = 500 * 2 ** 20;
