/**
 * The maximum size of an image file, record or zip entry, compressed or not. A larger image is reported with this
 * limit, skipped, and counts towards `data.maxBroken`.
 */
export const MAX_IMAGE_BYTES: number = 256 * 2 ** 20;

/** The maximum height × width of an image, such as 16,384 × 16,384. A larger image is reported and skipped. */
export const MAX_IMAGE_PIXELS: number = 2 ** 28;

/**
 * The maximum height × width that is held in memory at full size. A larger image is shrunk while it is read, or skipped
 * if it is a BMP or a TIFF of 64-bit floats.
 */
export const MAX_FULL_SIZE_PIXELS: number = 2 ** 26;

/** The maximum height × width of a HEIC image, whose decoder has 2 GB of memory. A larger one is reported and skipped. */
export const MAX_HEIC_PIXELS: number = 3 * 2 ** 26;

/** The maximum UTF-8 length of a name in a zip file. Exceeding it raises `CIRCLET_DATA_ARCHIVE_CORRUPT`. */
export const MAX_ENTRY_NAME_BYTES = 1_024;

/**
 * The maximum depth of nested folders in a dataset. Exceeding it raises `CIRCLET_DATA_UNREADABLE`, or
 * `CIRCLET_DATA_ARCHIVE_CORRUPT` in a zip file.
 */
export const MAX_FOLDER_DEPTH = 32;

/**
 * The maximum number of paths by which symbolic links may reach one folder. It keeps a scan of cross-linked folders
 * finite. Exceeding it raises `CIRCLET_DATA_UNREADABLE`.
 */
export const MAX_WAYS_TO_FOLDER = 16;

/** The maximum length of a line in an image list. Exceeding it raises `CIRCLET_DATA_FORMAT`. */
export const MAX_LINE_BYTES: number = 2 ** 16;

/**
 * The maximum number of opcodes in a pickle. The largest verification set has about 140,000. Exceeding it raises
 * `CIRCLET_DATA_FORMAT`.
 */
export const MAX_PICKLE_STEPS: number = 2 ** 22;

/** The maximum size of a prepared dataset's manifest. Exceeding it raises `CIRCLET_DATA_FORMAT`. */
export const MAX_MANIFEST_BYTES: number = 2 ** 24;

/**
 * The maximum size of a MATLAB file, and of each decompressed array in it. Cars196's annotations take 0.5 MB. Exceeding
 * it raises `CIRCLET_DATA_FORMAT`.
 */
export const MAX_MAT_BYTES: number = 64 * 2 ** 20;

/**
 * The maximum size of a CUHK03 splits file. Twenty splits take about 56 MB. Exceeding it raises `CIRCLET_DATA_FORMAT`.
 */
export const MAX_SPLITS_BYTES: number = 256 * 2 ** 20;

/**
 * The maximum size of a tar header, or of a label or metadata file in a WebDataset shard. Exceeding it raises
 * `CIRCLET_DATA_FORMAT`.
 */
export const MAX_MEMBER_BYTES: number = 2 ** 20;

/** The maximum nesting depth of arrays in a MATLAB file. Exceeding it raises `CIRCLET_DATA_FORMAT`. */
export const MAX_MAT_DEPTH = 16;

/**
 * The maximum number of shards that a range such as `data-{000000..000146}.tar` may expand to. Exceeding it raises
 * `CIRCLET_DATA_FORMAT`.
 */
export const MAX_WEBDATASET_SHARDS: number = 2 ** 16;

/** The maximum number of labels per image in a RecordIO file. Further labels are not read. */
export const MAX_LABELS = 16;

/**
 * The maximum length of a pickled string that is read as a name. A longer string is treated as image data and stays on
 * disk.
 */
export const MAX_PICKLE_TEXT_BYTES = 4_096;

/**
 * The maximum UTF-8 length of an image's name in a prepared dataset. A longer name is truncated on writing, and marks
 * the record as corrupt on reading.
 */
export const MAX_PREPARED_NAME_BYTES = 4_096;

/**
 * The maximum number of shards in a prepared dataset, whose index has 13 bits for the shard. Exceeding it raises
 * `CIRCLET_DATA_PREPARE`.
 */
export const MAX_PREPARED_SHARDS: number = 2 ** 13;

/**
 * The maximum size of a CSV, TSV or JSON Lines table that is not UTF-8, or whose lines end with CR alone. A million rows
 * take about 50 MB. Exceeding it raises `CIRCLET_DATA_FORMAT`.
 */
export const MAX_TABLE_BYTES: number = 500 * 2 ** 20;

/** The maximum size of a face detector's file. YuNet takes 0.3 MB. Exceeding it raises `CIRCLET_DATA_DETECTOR`. */
export const MAX_DETECTOR_BYTES: number = 32 * 2 ** 20;

/**
 * The maximum number of images in one search for copies, whose fingerprints then take 4 GiB. Of more, `inspect` searches
 * the first ones, and `evaluate` a sample of the training images. Both say so. `findCopies` raises `CIRCLET_DATA_OPTIONS`.
 */
export const MAX_COMPARED_IMAGES = 13_900_000;
