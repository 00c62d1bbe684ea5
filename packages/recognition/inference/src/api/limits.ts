/** The maximum number of images in one request to `circlet api`. A request with more is refused with status 413. */
export const MAX_REQUEST_IMAGES = 64;

/** The maximum number of neighbours that a search through `circlet api` returns for each image. A larger `k` is refused with status 400. */
export const MAX_NEIGHBOURS = 1_000;

/** The maximum number of items that `circlet api` lists, or lone pictures that it names, in one request. A larger `limit` or more `keys` are refused with status 400. */
export const MAX_LISTED_ITEMS = 1_000;

/** The maximum number of `ids` that `circlet api` relabels or removes in one request. More are refused with status 400 or 413. */
export const MAX_EDITED_ITEMS = 100_000;

/** The maximum size of a form's field other than a file, in a request to `circlet api`. A larger one is refused with status 413. */
export const MAX_FIELD_BYTES: number = 2 ** 16;

/** The number of values that a JSON request to `circlet api` may have in its metadata. Many more are refused with status 413. */
export const MAX_METADATA_VALUES = 4_096;

/** The maximum size of all request bodies that `circlet api` holds at once, unless `--max-body` is larger. Further requests are refused with status 503. */
export const MAX_BUFFERED_BYTES: number = 256 * 2 ** 20;

/** The maximum number of requests a second to `circlet api`, over all clients. Further requests are refused with status 429. */
export const MAX_REQUESTS_PER_SECOND = 2_000;

/** The maximum number of open connections to `circlet api`. Further connections are closed at once. */
export const MAX_CONNECTIONS = 2_048;
