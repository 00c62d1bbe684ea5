/** Of the live page's pictures: 48 frames of the circle are 150 kB, a sheet at most 700 kB. */
export const MAX_PICTURES_BYTES: number = 2 * 2 ** 20;
