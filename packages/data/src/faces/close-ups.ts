// The detector's landmarks are accurate only for an upright face of medium size. Any other candidate is detected again
// in close-ups: crops of the photo (views) that are centred on it, and rotated to undo its sideways tilt (roll).
import type { DetectInView, Detection, View } from './views.ts';
import { angleOf, centredView, DEGREE, isSameFace, MIN_SIDE, rollInView, rollOf, squareOf } from './views.ts';
import type { Face } from './yunet.ts';

/** A face must reach these scores. Rotated views need more, because the best of many gives even fruit 0.86. */
const [MIN_SCORE, MIN_TURNED_SCORE] = [0.82, 0.88];
/** With this score a face is real, and within 45° of upright. */
export const SURE_SCORE = 0.9;
/** A large close-up is discarded if it scores this much less than the view that confirmed the face. */
const MAX_SCORE_DROP = 0.15;
/** Landmarks are trusted if the face has a height in this range in its view, and less roll than `MAX_ROLL`. */
const MIN_HEIGHT = 110;
export const MAX_FACE_HEIGHT = 320;
const MAX_ROLL = 8 * DEGREE;
/** With more roll than this in the photo, the landmarks of a single close-up are noisy. */
const TILTED = 20 * DEGREE;
/** A close-up has `side` pixels, of which the face takes the fraction `faceShare`. */
const SMALL = { side: MIN_SIDE, faceShare: 0.58 };
const LARGE = { ...SMALL, side: 2 * MIN_SIDE };

/**
 * Checks a candidate in close-ups, and returns the best detection of it, or undefined if it is no face.
 * @param fitsOneView - Whether the unscaled photo needs no tiles, whose edges may cut a face.
 */
export async function refineInCloseUps(
  candidate: Detection,
  detectIn: DetectInView,
  fitsOneView: boolean,
): Promise<Detection | undefined> {
  const confirmed = candidate.score >= SURE_SCORE ? candidate : await findWayUp(candidate, detectIn);
  if (confirmed === undefined || !hasFaceScore(confirmed)) return undefined;
  const minScore = confirmed.score - MAX_SCORE_DROP;
  const levelled = await levelFace(confirmed, detectIn, minScore);

  // Comparing cosines compares the sizes of angles, whatever their sign and number of full turns.
  const isTilted = Math.cos(rollOf(levelled)) < Math.cos(TILTED);
  const isRollConfirmed = Math.cos(rollOf(levelled) - rollOf(candidate)) > Math.cos(MAX_ROLL);
  // OpenCV detects once, in the unscaled photo. A good candidate from that view is kept, so that the results match.
  // `transform.a` is the view's scale · cos(angle), which is 1 for the photo as it is.
  const isUnscaled = fitsOneView && candidate.view.transform.a === 1 && squareOf(candidate).side <= MAX_FACE_HEIGHT;
  if (isUnscaled && isRollConfirmed && candidate.score >= MIN_SCORE && !isTilted) return candidate;

  const jittered = isTilted ? await detectWithJitter(levelled, detectIn, minScore) : [];
  const landmarks = meanLandmarks([levelled, ...jittered]);
  return { ...levelled, landmarks, score: Math.max(confirmed.score, levelled.score) };
}

/** Tries the candidate's own angle and, unless that gives a sure face, all others in steps of 45°. Returns the best. */
async function findWayUp(candidate: Detection, detectIn: DetectInView): Promise<Detection | undefined> {
  const angle = angleOf(candidate.view);
  let best = await closeUp(candidate, detectIn, angle, SMALL);
  if (best !== undefined && best.score >= SURE_SCORE) return best;
  for (const degrees of [45, -45, 90, -90, 135, -135, 180]) {
    const turned = await closeUp(candidate, detectIn, angle + degrees * DEGREE, SMALL);
    if (penalizedScore(turned) > penalizedScore(best)) best = turned;
  }
  return best;
}

/** Landmarks underestimate the roll, so a view is rotated by this multiple of what they show. */
const ROLL_GAIN = 1.5;

/** Rotates a close-up, at most four times, until the landmarks are level in it. */
async function levelFace(face: Detection, detectIn: DetectInView, minScore: number): Promise<Detection> {
  let best = face;
  let angle = angleOf(face.view) + ROLL_GAIN * rollInView(face);
  for (let round = 0; round < 4; round++) {
    const next: Detection | undefined = await closeUp(best, detectIn, angle);
    if (next === undefined || next.score < minScore) break;
    best = next;
    if (Math.abs(rollInView(next)) < MAX_ROLL / 2) break;
    angle += ROLL_GAIN * rollInView(next);
  }
  return best;
}

const JITTERS = [
  { faceShare: 0.36, degrees: 0 },
  { faceShare: 0.41, degrees: -5 },
  { faceShare: 0.46, degrees: 5 },
  { faceShare: 0.52, degrees: 0 },
];

/** Detects a face again at slightly different sizes and angles, so that the noise of its landmarks averages out. */
async function detectWithJitter(face: Face, detectIn: DetectInView, minScore: number): Promise<Face[]> {
  const faces: Face[] = [];
  for (const { faceShare, degrees } of JITTERS) {
    const another = await closeUp(face, detectIn, rollOf(face) + degrees * DEGREE, { ...LARGE, faceShare });
    if (another !== undefined && another.score >= minScore) faces.push(another);
  }
  return faces;
}

function meanLandmarks(faces: readonly [Face, ...Face[]]): number[] {
  const sumAt = (at: number): number => faces.reduce((sum, { landmarks }) => sum + (landmarks[at] as number), 0);
  return faces[0].landmarks.map((_, at) => sumAt(at) / faces.length);
}

async function closeUp(
  face: Face,
  detectIn: DetectInView,
  angle: number,
  size = LARGE,
): Promise<Detection | undefined> {
  const { side, faceShare } = size;
  const square = squareOf(face);
  const faces = await detectIn(centredView(square.x, square.y, (faceShare * side) / square.side, angle, side));
  return faces.find((other) => isSameFace(face, other));
}

function isTurned(view: View): boolean {
  return view.transform.b !== 0; // `b` is the view's scale · sin(angle).
}

export function hasFaceScore({ score, view }: Detection): boolean {
  return score >= (isTurned(view) ? MIN_TURNED_SCORE : MIN_SCORE);
}

/** A turned view's score counts this much less, because most faces are upright. */
const TURN_PENALTY = 0.03;

function penalizedScore(face: Detection | undefined): number {
  return face === undefined ? 0 : face.score - (isTurned(face.view) ? TURN_PENALTY : 0);
}

/** Tells whether a face had such a good score, size and angle in its view that it needs no close-up. */
export function isClearlySeen(face: Detection): boolean {
  const height = Math.hypot(face.view.transform.a, face.view.transform.b) * squareOf(face).side;
  return (
    face.score >= SURE_SCORE &&
    height >= MIN_HEIGHT &&
    height <= MAX_FACE_HEIGHT &&
    Math.abs(rollInView(face)) < MAX_ROLL
  );
}
