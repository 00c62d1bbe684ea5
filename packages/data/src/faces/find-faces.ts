// The detector sees upright faces of about 12 to 300 pixels. To find all others, it is shown views of a photo: scaled,
// rotated or cropped. A close-up is a view centred on one candidate, and roll is a face's rotation in the image plane.
// If a change moves an upright face's landmarks, increase FACE_RULES_VERSION, which model hashes include, and the
// CACHE_VERSION of face-cache.ts.
import { type Pixels, toChannels } from '@circlet/pixels';
import type { Reduced } from '../image/sharp-input.ts';
import { prepareSmoothWarp, type SimilarityTransform, smoothWarp } from '../transforms/warp.ts';
import { areaOf, boxAround, type Face, sharedArea } from './yunet.ts';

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
/** A face must reach these scores. Rotated views need more, because the best of many gives even fruit 0.86. */
const [MIN_SCORE, MIN_TURNED_SCORE] = [0.82, 0.88];
/** With this score a face is real, and within 45° of upright. One that is upside down scores a little less. */
const SURE_SCORE = 0.9;
/** A turned view's score counts this much less, because most faces are upright. */
const TURN_PENALTY = 0.03;
/** A large close-up is discarded if it scores this much less than the view that confirmed the face. */
const MAX_SCORE_DROP = 0.15;
const DEGREE = Math.PI / 180;
const TURNS = [45, -45, 90, -90, 135, -135, 180].map((degrees) => degrees * DEGREE);

/** Each size of view is a compiled graph, so the sides are multiples of the smallest. */
const [MIN_SIDE, MAX_SIDE] = [128, 640];
/** A face takes this fraction of a close-up's side. */
const FACE_SHARE = 0.58;
/** The landmarks of a face of these heights in a view show about half of its roll. Those of a smaller one are always level. */
const [MIN_HEIGHT, MAX_HEIGHT] = [110, 320];
/** Landmarks underestimate the roll, so a view is rotated by this multiple of what they show. */
const ROLL_GAIN = 1.5;
/** Landmarks with more roll than this in their view are not accurate. */
const MAX_ROLL = 8 * DEGREE;
/** The landmarks of a face with more roll than this are the mean of several close-ups, since those of one are noisy. */
const TILTED = 20 * DEGREE;
/** In each of them, the face takes this fraction of the side, and is turned by this many degrees. */
const JITTERS = [
  [0.36, 0],
  [0.41, -5],
  [0.46, 5],
  [0.52, 0],
] as const;
/** Small faces are sought in overlapping tiles of the photo, which is first shrunk to at most this area and length. */
const [MAX_SEARCHED_PIXELS, MAX_SEARCHED_SIDE] = [2560 * 1920, 7680];
/** The tiles need only be so large that the smallest face that matters has this height in them. */
const SMALL_FACE_HEIGHT = 30;
/** A candidate with less than this fraction of a face's prominence (size × centrality) cannot be the main face. */
const BYSTANDER_SHARE = 0.6;
/** The candidates of one pass beyond this number get no closer look, which bounds the time for a photo. */
const MAX_CLOSE_UPS = 64;
/** Views are cut on the event loop, which more of them at once would hold for too long. */
const MAX_VIEWS_AT_ONCE = 4;

interface View extends Pick<Pixels, 'height' | 'width'> {
  /** This maps the photo's coordinates to the view's. Its `a` is scale × cos, and `b` is scale × sin of its angle. */
  readonly transform: SimilarityTransform;
}

/** A face in the photo's coordinates, with the view in which it was detected. */
interface Detection extends Face {
  readonly view: View;
}

type DetectInView = (view: View) => Promise<Detection[]>;

/**
 * Finds the faces of a photo, with the main face first. That is the largest one, with a preference for the centre.
 *
 * It searches the whole photo at a reduced scale, then its quarter turns if that finds nothing, and then tiles at
 * growing scales for small faces. Each search confirms its uncertain candidates in close-ups.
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
  const detectIn: DetectInView = async (view) => {
    const pixels = smoothWarp(photo, view.transform, view);
    const faces = await detector.detect({ ...pixels, channels: 3, values: toChannels(pixels, 3) }, CANDIDATE_SCORE);
    return faces.map((face) => inPhoto(face, view));
  };
  // One thread stays free for other photos.
  const numViewsAtOnce = Math.min(MAX_VIEWS_AT_ONCE, Math.max(1, (detector.concurrency ?? 1) - 1));
  const found: Face[] = [];
  /** Appends the new faces in these views to `found`, the most prominent first. */
  const search = async (views: readonly View[]): Promise<void> => {
    const faces: Face[] = [];
    const isNew = (face: Face): boolean =>
      isInside(face, photo) && ![...found, ...faces].some((other) => isSameFace(face, other));
    // If only the main face is wanted, a much less prominent one is counted without the cost of a close-up.
    const isBystander = (face: Face): boolean =>
      scope === 'main' &&
      faces.some(
        (main) => main.score >= SURE_SCORE && prominenceOf(face, photo) < BYSTANDER_SHARE * prominenceOf(main, photo),
      );
    const candidates: Detection[] = [];
    for (let at = 0; at < views.length; at += numViewsAtOnce) {
      candidates.push(...(await Promise.all(views.slice(at, at + numViewsAtOnce).map(detectIn))).flat());
    }
    let numCloseUps = 0;
    for (const candidate of candidates.sort((a, b) => b.view.width - a.view.width || b.score - a.score)) {
      // A close-up may correct the size a little.
      if (!isNew(candidate) || squareOf(candidate).side < 0.7 * minFaceSide) continue;
      const needsCloseUp = !isClearlySeen(candidate) && !isBystander(candidate);
      if (needsCloseUp) numCloseUps++;
      const isFinal = !needsCloseUp || numCloseUps > MAX_CLOSE_UPS;
      if (isFinal && !hasFaceScore(candidate)) continue;
      const face = isFinal ? candidate : await refineInCloseUps(candidate, detectIn, longSide <= MAX_SIDE);
      if (face !== undefined && isNew(face) && squareOf(face).side >= minFaceSide) faces.push(face);
    }
    found.push(...faces.sort((a, b) => prominenceOf(b, photo) - prominenceOf(a, photo)));
  };

  let scale = Math.min(1, MAX_SIDE / longSide);
  await prepareSmoothWarp(photo, scale);
  // The overview shows a face that fills the photo, as in a selfie or a tight crop, at a usual size and with a margin.
  const overview = centredView(width / 2, height / 2, (0.75 * MIN_SIDE) / longSide, 0, MIN_SIDE);
  const mayBeTooLarge = Math.min(height, width) * scale > MAX_HEIGHT;
  await search([...tilesOf(photo, scale), ...(mayBeTooLarge ? [overview] : [])]);
  if (found.length === 0 && !mayBeTooLarge) await search([overview]);
  if (found.length === 0) {
    const side = sideFor(longSide * scale);
    await search([1, -1, 2].map((turns) => centredView(width / 2, height / 2, scale, 90 * DEGREE * turns, side)));
  }
  const maxScale = Math.min(
    1,
    Math.sqrt(MAX_SEARCHED_PIXELS / (height * width)),
    MAX_SEARCHED_SIDE / longSide,
    SMALL_FACE_HEIGHT / minFaceSide,
  );
  while (1.25 * scale < maxScale && (scope === 'all' || found.length === 0)) {
    scale = Math.min(maxScale, 4 * scale);
    await search(tilesOf(photo, scale));
  }
  const inFile = (coordinate: number): number => Math.round((100 * coordinate) / (photo.scale ?? 1)) / 100;
  return found.map(({ box, landmarks, score }) => ({
    box: box.map(inFile),
    landmarks: landmarks.map(inFile),
    score: Math.round(1000 * score) / 1000,
  }));
}

export function severalFacesWarning(photo: string): string {
  return `${photo} shows several faces, of which the largest near the centre is used.`;
}

/**
 * Checks a candidate in close-ups, and returns the best detection of it, or undefined if it is no face.
 * @param fitsOneView - Whether the unscaled photo needs no tiles, whose edges may cut a face.
 */
async function refineInCloseUps(
  candidate: Detection,
  detectIn: DetectInView,
  fitsOneView: boolean,
): Promise<Detection | undefined> {
  const closeUp = async (
    face: Face,
    angle: number,
    side: number,
    share = FACE_SHARE,
  ): Promise<Detection | undefined> => {
    const square = squareOf(face);
    const faces = await detectIn(centredView(square.x, square.y, (share * side) / square.side, angle, side));
    return faces.find((other) => isSameFace(face, other));
  };
  // Small views suffice to tell which way is up.
  let best = candidate.score >= SURE_SCORE ? candidate : await closeUp(candidate, angleOf(candidate.view), MIN_SIDE);
  for (const turn of (best?.score ?? 0) >= SURE_SCORE ? [] : TURNS) {
    const turned = await closeUp(candidate, angleOf(candidate.view) + turn, MIN_SIDE);
    if (penalizedScore(turned) > penalizedScore(best)) best = turned;
  }
  if (best === undefined || !hasFaceScore(best)) return undefined;

  // Large views are turned until the landmarks are level in them.
  const { score } = best;
  let angle = angleOf(best.view) + ROLL_GAIN * rollInView(best);
  for (let round = 0; round < 4; round++) {
    const large: Detection | undefined = await closeUp(best, angle, 2 * MIN_SIDE);
    if (large === undefined || large.score < score - MAX_SCORE_DROP) break;
    best = large;
    if (Math.abs(rollInView(large)) < MAX_ROLL / 2) break;
    angle += ROLL_GAIN * rollInView(large);
  }
  // An upright face keeps the result for the unscaled photo, which is OpenCV's.
  const isUnscaled = fitsOneView && candidate.view.transform.a === 1 && squareOf(candidate).side <= MAX_HEIGHT;
  // Comparing cosines compares the sizes of angles, whatever their sign and number of full turns.
  const isRollConfirmed = Math.cos(rollOf(best) - rollOf(candidate)) > Math.cos(MAX_ROLL);
  const isTilted = Math.cos(rollOf(best)) < Math.cos(TILTED);
  if (isUnscaled && isRollConfirmed && candidate.score >= MIN_SCORE && !isTilted) return candidate;

  const detections = [best];
  for (const [share, degrees] of isTilted ? JITTERS : []) {
    const another = await closeUp(best, rollOf(best) + degrees * DEGREE, 2 * MIN_SIDE, share);
    if (another !== undefined && another.score >= score - MAX_SCORE_DROP) detections.push(another);
  }
  const meanAt = (at: number): number =>
    detections.reduce((sum, { landmarks }) => sum + (landmarks[at] as number), 0) / detections.length;
  return { ...best, landmarks: best.landmarks.map((_, at) => meanAt(at)), score: Math.max(score, best.score) };
}

function isTurned(view: View): boolean {
  return view.transform.b !== 0;
}

function hasFaceScore({ score, view }: Detection): boolean {
  return score >= (isTurned(view) ? MIN_TURNED_SCORE : MIN_SCORE);
}

function penalizedScore(face: Detection | undefined): number {
  return face === undefined ? 0 : face.score - (isTurned(face.view) ? TURN_PENALTY : 0);
}

/** Tells whether a face had such a good score, size and angle in its view that it needs no close-up. */
function isClearlySeen(face: Detection): boolean {
  const height = Math.hypot(face.view.transform.a, face.view.transform.b) * squareOf(face).side;
  return (
    face.score >= SURE_SCORE && height >= MIN_HEIGHT && height <= MAX_HEIGHT && Math.abs(rollInView(face)) < MAX_ROLL
  );
}

/** Returns the clockwise angle of a face, from its lines across the eyes and the mouth, and down from the one to the other. */
function rollOf({ landmarks }: Face): number {
  // The eyes start at 0 and 2, and the mouth's corners at 6 and 8. Axis 0 is x, and axis 1 is y.
  const at = (index: number): number => landmarks[index] as number;
  const across = (axis: number): number => at(2 + axis) - at(axis) + at(8 + axis) - at(6 + axis);
  const down = (axis: number): number => at(6 + axis) - at(axis) + at(8 + axis) - at(2 + axis);
  // A quarter turn makes `down` (x, y) into (y, −x), which is parallel to `across`, so the two are added.
  return Math.atan2(across(1) - down(0), across(0) + down(1));
}

function rollInView(face: Detection): number {
  const roll = rollOf(face) - angleOf(face.view);
  return Math.atan2(Math.sin(roll), Math.cos(roll));
}

/** Returns the roll of a face that is upright in the view. */
function angleOf({ transform: { a, b } }: View): number {
  return Math.atan2(-b, a);
}

function squareOf({ box: [left = 0, top = 0, right = 0, bottom = 0] }: Face): { x: number; y: number; side: number } {
  return { x: (left + right) / 2, y: (top + bottom) / 2, side: Math.max(1, right - left, bottom - top) };
}

function isInside(face: Face, { height, width }: Pixels): boolean {
  const { x, y } = squareOf(face);
  return x >= 0 && y >= 0 && x <= width && y <= height;
}

function isSameFace(a: Face, b: Face): boolean {
  return sharedArea(a.box, b.box) > 0.5 * Math.min(areaOf(a.box), areaOf(b.box));
}

/** Returns the side of a face's visible part, which counts in full at the photo's centre and not at all in a corner. */
function prominenceOf(face: Face, { height, width }: Pixels): number {
  const { x, y } = squareOf(face);
  const offCentre = Math.hypot(2 * x - width, 2 * y - height) / Math.hypot(width, height);
  return Math.sqrt(sharedArea(face.box, [0, 0, width, height])) * (1 - offCentre);
}

function sideFor(length: number): number {
  return Math.min(MAX_SIDE, MIN_SIDE * Math.ceil(length / MIN_SIDE));
}

/** Covers the scaled photo with views that overlap by `MIN_SIDE`. A single one is padded at the right and the bottom, as in OpenCV. */
function tilesOf(photo: Pixels, scale: number): View[] {
  const offsetsOf = (length: number): number[] => {
    const excess = Math.max(0, Math.round(length * scale) - MAX_SIDE);
    const numSteps = Math.ceil(excess / (MAX_SIDE - MIN_SIDE));
    return Array.from({ length: numSteps + 1 }, (_, step) => Math.round((step * excess) / Math.max(1, numSteps)));
  };
  const size = { height: sideFor(photo.height * scale), width: sideFor(photo.width * scale) };
  return offsetsOf(photo.height).flatMap((top) =>
    offsetsOf(photo.width).map((left) => ({ ...size, transform: { a: scale, b: 0, tx: -left, ty: -top } })),
  );
}

/** Returns a square view of the photo around a point, in which a face with the roll `angle` is upright. */
function centredView(x: number, y: number, scale: number, angle: number, side: number): View {
  const [a, b] = [scale * Math.cos(angle), -scale * Math.sin(angle)];
  const transform = { a, b, tx: side / 2 - a * x + b * y, ty: side / 2 - b * x - a * y };
  return { height: side, width: side, transform };
}

/** Maps a face from a view back to the photo. Its box bounds the ellipse inside the view's box, so it does not grow when turned. */
function inPhoto(face: Face, view: View): Detection {
  const { a, b, tx, ty } = view.transform;
  // These are the cosine and sine divided by the view's scale, as a² + b² = scale².
  const [cos, sin] = [a / (a * a + b * b), b / (a * a + b * b)];
  const back = (x: number, y: number): [number, number] => [
    cos * (x - tx) + sin * (y - ty),
    cos * (y - ty) - sin * (x - tx),
  ];
  const [left = 0, top = 0, right = 0, bottom = 0] = face.box;
  const [width, height] = [right - left, bottom - top];
  const centre = back(left + width / 2, top + height / 2);
  return {
    box: boxAround(...centre, Math.hypot(width * cos, height * sin), Math.hypot(width * sin, height * cos)),
    landmarks: face.landmarks.flatMap((x, at, all) => (at % 2 === 0 ? back(x, all[at + 1] as number) : [])),
    score: face.score,
    view,
  };
}
