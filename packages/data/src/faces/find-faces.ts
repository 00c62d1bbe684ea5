// The detector sees upright faces of about 12 to 300 pixels. To find all others, it is shown views of a photo: scaled,
// rotated or cropped. Its detections are candidates, and uncertain ones are checked in a view of their own, a close-up.
import { type Pixels, toChannels } from '@circlet/pixels';
import type { Reduced } from '../image/sharp-input.ts';
import { prepareSmoothWarp, smoothWarp } from '../transforms/warp.ts';
import { hasFaceScore, isClearlySeen, MAX_FACE_HEIGHT, refineInCloseUps, SURE_SCORE } from './close-ups.ts';
import type { Detection, View } from './views.ts';
import { centredView, DEGREE, inPhoto, isSameFace, MAX_SIDE, MIN_SIDE, sideFor, squareOf, tilesOf } from './views.ts';
import { type Face, sharedArea } from './yunet.ts';

/** Model hashes include this. If an upright face's landmarks change, increase it and the face cache's version. */
export const FACE_RULES_VERSION = 1;

export interface Detector {
  /** The hash of the detector's file. */
  readonly sha256: string;
  /** The number of views that it can search at the same time. Default: 1. */
  readonly concurrency?: number;
  /** Returns the faces that score at least `minScore` in an RGB image whose sides are multiples of 32. */
  detect(view: Pixels, minScore: number): Promise<Face[]>;
}

/** A weaker detection is ignored, and a stronger one gets a closer look. */
const CANDIDATE_SCORE = 0.4;
/** Small faces are sought in overlapping tiles of the photo, which is first shrunk to at most this area and length. */
const [MAX_SEARCHED_PIXELS, MAX_SEARCHED_SIDE] = [2560 * 1920, 7680];
/** The tiles need only be so large that the smallest face that matters has this height in them. */
const SMALL_FACE_HEIGHT = 30;
/** A candidate with less than this fraction of a face's prominence (size × centrality) cannot be the main face. */
const BYSTANDER_SHARE = 0.6;
/** The candidates of one pass beyond this number get no closer look, which bounds the time for a photo. */
const MAX_CLOSE_UPS = 64;
/** Warping a view blocks the event loop, so only this many are made at once. */
const MAX_VIEWS_AT_ONCE = 4;

interface Search {
  readonly photo: Pixels;
  readonly detector: Detector;
  readonly scope: 'main' | 'all';
  /** The smallest face that counts, in pixels of `photo`. */
  readonly minFaceSide: number;
  /** Each pass appends its faces to this list. */
  readonly found: Face[];
}

/**
 * Finds the faces of a photo, with the main face first. That is the largest one, with a preference for the centre.
 *
 * @param scope - With `main`, much smaller faces are not sought once a face has been found, which is faster in a large photo.
 * @param minFaceSize - Faces whose box has no side of this many pixels of the file are neither sought nor returned.
 */
export async function findFaces(
  photo: Reduced<Pixels>,
  detector: Detector,
  scope: 'main' | 'all',
  minFaceSize: number = 0,
): Promise<Face[]> {
  const { height, width } = photo;
  const longSide = Math.max(height, width);
  // A huge file is decoded at a reduced size, and `photo.scale` converts the file's pixels to the photo's.
  const minFaceSide = minFaceSize * (photo.scale ?? 1);
  const found: Face[] = [];
  const search: Search = { photo, detector, scope, minFaceSide, found };

  // 1. The whole photo is shrunk to fit one view. The tiny overview finds a face that fills it, as in a selfie.
  let scale = Math.min(1, MAX_SIDE / longSide);
  await prepareSmoothWarp(photo, scale);
  const whole = tilesOf(photo, scale);
  // A view's side has MIN_SIDE to MAX_SIDE pixels. The photo fills 75% of the overview, which leaves a margin.
  const overview = centredView(width / 2, height / 2, (0.75 * MIN_SIDE) / longSide, 0, MIN_SIDE);
  const mayHaveHugeFace = Math.min(height, width) * scale > MAX_FACE_HEIGHT;
  await runPass(search, mayHaveHugeFace ? [...whole, overview] : whole);
  if (found.length === 0 && !mayHaveHugeFace) await runPass(search, [overview]);

  // 2. The photo may be sideways or upside down.
  if (found.length === 0) {
    const side = sideFor(longSide * scale);
    const turned = [1, -1, 2].map((turns) => centredView(width / 2, height / 2, scale, 90 * DEGREE * turns, side));
    await runPass(search, turned);
  }

  // 3. Small faces need tiles. Each pass zooms in up to 4 times, and a zoom of 1.25 or less is not worth a pass.
  const maxScaleByArea = Math.sqrt(MAX_SEARCHED_PIXELS / (height * width));
  const maxScale = Math.min(1, maxScaleByArea, MAX_SEARCHED_SIDE / longSide, SMALL_FACE_HEIGHT / minFaceSide);
  while (1.25 * scale < maxScale && (scope === 'all' || found.length === 0)) {
    scale = Math.min(maxScale, 4 * scale);
    await runPass(search, tilesOf(photo, scale));
  }

  const inFile = (coordinate: number): number => Math.round((100 * coordinate) / (photo.scale ?? 1)) / 100;
  return found.map(({ box, landmarks, score }) => ({
    box: box.map(inFile),
    landmarks: landmarks.map(inFile),
    score: Math.round(1000 * score) / 1000,
  }));
}

/** Appends the new faces in these views to `search.found`, the most prominent first. */
async function runPass(search: Search, views: readonly View[]): Promise<void> {
  const { photo, scope, minFaceSide, found } = search;
  const needsNoTiles = Math.max(photo.height, photo.width) <= MAX_SIDE;
  const accepted: Face[] = [];
  const isNew = (face: Face): boolean =>
    isInside(face, photo) && ![...found, ...accepted].some((other) => isSameFace(face, other));
  let numCloseUps = 0;
  for (const candidate of await findCandidates(search, views)) {
    // A slightly small candidate stays, because a close-up may correct its size.
    if (!isNew(candidate) || squareOf(candidate).side < 0.7 * minFaceSide) continue;
    const isBystander = scope === 'main' && accepted.some((main) => overshadows(main, candidate, photo));
    let face: Face | undefined;
    if (!isClearlySeen(candidate) && !isBystander && numCloseUps < MAX_CLOSE_UPS) {
      numCloseUps++;
      face = await refineInCloseUps(candidate, (view) => detectIn(search, view), needsNoTiles);
    } else if (hasFaceScore(candidate)) {
      face = candidate;
    }
    if (face !== undefined && isNew(face) && squareOf(face).side >= minFaceSide) accepted.push(face);
  }
  found.push(...accepted.sort((a, b) => prominenceOf(b, photo) - prominenceOf(a, photo)));
}

/** Returns all detections, best first: those of larger views, which show more detail, and then by score. */
async function findCandidates(search: Search, views: readonly View[]): Promise<Detection[]> {
  // One thread stays free for other photos.
  const numViewsAtOnce = Math.min(MAX_VIEWS_AT_ONCE, Math.max(1, (search.detector.concurrency ?? 1) - 1));
  const candidates: Detection[] = [];
  for (let at = 0; at < views.length; at += numViewsAtOnce) {
    const detections = await Promise.all(views.slice(at, at + numViewsAtOnce).map((view) => detectIn(search, view)));
    candidates.push(...detections.flat());
  }
  return candidates.sort((a, b) => b.view.width - a.view.width || b.score - a.score);
}

async function detectIn({ photo, detector }: Search, view: View): Promise<Detection[]> {
  const pixels = smoothWarp(photo, view.transform, view);
  const faces = await detector.detect({ ...pixels, channels: 3, values: toChannels(pixels, 3) }, CANDIDATE_SCORE);
  return faces.map((face) => inPhoto(face, view));
}

function overshadows(main: Face, other: Face, photo: Pixels): boolean {
  return main.score >= SURE_SCORE && prominenceOf(other, photo) < BYSTANDER_SHARE * prominenceOf(main, photo);
}

function isInside(face: Face, { height, width }: Pixels): boolean {
  const { x, y } = squareOf(face);
  return x >= 0 && y >= 0 && x <= width && y <= height;
}

/** Returns the side of a face's visible part, which counts in full at the photo's centre and not at all in a corner. */
function prominenceOf(face: Face, { height, width }: Pixels): number {
  const { x, y } = squareOf(face);
  const offCentre = Math.hypot(2 * x - width, 2 * y - height) / Math.hypot(width, height);
  return Math.sqrt(sharedArea(face.box, [0, 0, width, height])) * (1 - offCentre);
}

export function severalFacesWarning(photo: string): string {
  return `${photo} shows several faces, of which the largest near the centre is used.`;
}
