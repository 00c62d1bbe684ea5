import { copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

const [TRAIN, QUERY, GALLERY] = ['bounding_box_train', 'query', 'bounding_box_test'] as const;

/** Returns a folder's identities in ascending order, without junk images and distractors. */
function identitiesOf(folder: string): number[] {
  const all = new Set(readdirSync(folder).map((name) => parseInt(name, 10)));
  return [...all].filter((identity) => identity > 0).sort((a, b) => a - b);
}

function imagesOf(folder: string, identities: readonly number[]): string[] {
  return readdirSync(folder).filter((name) => identities.includes(parseInt(name, 10)));
}

function copyImages(from: string, into: string, names: readonly string[]): void {
  mkdirSync(into, { recursive: true });
  for (const name of names) copyFileSync(join(from, name), join(into, name));
}

/** Copies the images of Market-1501's first training identities, and of the test identities that follow `numSkipped`. */
export function copyMarketSubset(
  market: string,
  into: string,
  numTrained: number,
  numHeldOut: number,
  numSkipped: number = 0,
): void {
  const heldOut = identitiesOf(join(market, QUERY)).slice(numSkipped, numSkipped + numHeldOut);
  const kept = {
    [TRAIN]: identitiesOf(join(market, TRAIN)).slice(0, numTrained),
    [QUERY]: heldOut,
    [GALLERY]: heldOut,
  };
  for (const [folder, identities] of Object.entries(kept)) {
    copyImages(join(market, folder), join(into, folder), imagesOf(join(market, folder), identities));
  }
}

/** Makes a set for tuning, whose held-out identities are further training identities. Each has one query for each camera. */
export function copyTuningSubset(
  market: string,
  into: string,
  numTrained: number,
  numHeldOut: number,
  numSkipped: number = 0,
): void {
  const from = join(market, TRAIN);
  const identities = identitiesOf(from).slice(numSkipped);
  const heldOut = imagesOf(from, identities.slice(numTrained, numTrained + numHeldOut)).sort();
  // A name begins with the identity and the camera, as in 0002_c1.
  const queries = new Map(heldOut.map((name) => [name.slice(0, 7), name]));
  copyImages(from, join(into, TRAIN), imagesOf(from, identities.slice(0, numTrained)));
  copyImages(from, join(into, QUERY), [...queries.values()]);
  copyImages(from, join(into, GALLERY), heldOut);
}
