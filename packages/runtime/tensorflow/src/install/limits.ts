/**
 * The maximum decompressed size of a wheel's RECORD file. TensorFlow's takes 2 MB. Exceeding it raises
 * `CIRCLET_TENSORFLOW_INSTALL`.
 */
export const MAX_RECORD_BYTES: number = 32 * 2 ** 20;

/**
 * The maximum number of files and folders in a wheel. TensorFlow's has about 15,000. Exceeding it raises
 * `CIRCLET_TENSORFLOW_INSTALL`.
 */
export const MAX_WHEEL_ENTRIES = 200_000;

/**
 * The maximum size of the files that are extracted from one wheel. The largest CUDA wheel has 1.5 GB. Exceeding it
 * raises `CIRCLET_TENSORFLOW_INSTALL`.
 */
export const MAX_UNPACKED_BYTES: number = 8 * 2 ** 30;

/**
 * The maximum size of a project's page on a package index. TensorFlow's has under 1 MB. Exceeding it raises
 * `CIRCLET_TENSORFLOW_INSTALL`.
 */
export const MAX_INDEX_PAGE_BYTES: number = 32 * 2 ** 20;
