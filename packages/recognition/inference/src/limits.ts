/** The maximum size of an embeddings file's metadata. Exceeding it raises `CIRCLET_WORKER_EMBEDDINGS_DAMAGED`. */
export const MAX_ABOUT_BYTES = 65_536;

/**
 * The maximum length of a line in an embeddings file or its image list. An embedding of 100,000 dimensions takes 1.3
 * MB. Exceeding it raises `CIRCLET_WORKER_EMBEDDINGS_DAMAGED`.
 */
export const MAX_EMBEDDING_LINE_BYTES: number = 4 * 2 ** 20;

/**
 * The maximum number of results (queries × neighbors) of one search. Each takes about 250 bytes. Exceeding it raises
 * `CIRCLET_WORKER_USAGE`.
 */
export const MAX_SEARCH_RESULTS: number = 2 ** 20;

/** The maximum number of thumbnails on a search's HTML page. A larger search shows its first queries and says so. */
export const MAX_GALLERY_PICTURES = 5_000;

/**
 * The maximum decompressed size of the counts from one part of the distractors. A million distractors and 3,530 probes
 * take about 40 MB. Exceeding it raises `CIRCLET_WORKER_USAGE`.
 */
export const MAX_COUNTS_BYTES: number = 2 ** 30;
