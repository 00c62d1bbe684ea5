/** The file names of re-identification data sets encode a person and a camera. */
export interface PersonName {
  /** −1 marks junk, which evaluation ignores. 0 marks a distractor, which matches no query. */
  readonly person: number;
  readonly camera: number;
}

/**
 * Parses a name of Market-1501 or DukeMTMC-reID, such as `0002_c1s1_000451_03.jpg` or `0005_c2_f0046985.jpg`, or
 * returns null.
 * Source: JDAI-CV/fast-reid fastreid/data/datasets/market1501.py, dukemtmcreid.py.
 */
export function marketName(fileName: string): PersonName | null {
  const found = /^(-?\d{1,9})_c(\d{1,3})/.exec(fileName);
  return found === null ? null : { person: Number(found[1]), camera: Number(found[2]) };
}

/**
 * Parses a CUHK03 name such as `2_037_1_04.png`, whose fields are the camera pair, the person within that pair, the
 * view and the image.
 * Source: JDAI-CV/fast-reid fastreid/data/datasets/cuhk03.py.
 */
export function cuhk03Name(fileName: string): PersonName | null {
  const found = /^(\d)_(\d{1,4})_([12])_(\d{1,3})\./.exec(fileName);
  if (found === null) return null;
  return { person: 10_000 * Number(found[1]) + Number(found[2]), camera: Number(found[3]) };
}
