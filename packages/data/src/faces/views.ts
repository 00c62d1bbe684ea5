// This is the geometry of face detection. A view is a scaled, rotated and cropped part of a photo, which the detector
// takes as its input. Roll is a face's clockwise rotation in the image plane, in radians.
import type { Pixels } from '@circlet/pixels';
import type { SimilarityTransform } from '../transforms/warp.ts';
import { areaOf, boxAround, type Face, sharedArea } from './yunet.ts';

export const DEGREE: number = Math.PI / 180;
/** Each size of view needs its own compiled graph, so the sides are multiples of the smallest. */
export const MIN_SIDE = 128;
export const MAX_SIDE = 640;

export interface View extends Pick<Pixels, 'height' | 'width'> {
  /** It maps the photo's (x, y) to the view's (a·x − b·y + tx, b·x + a·y + ty), with a = scale·cos, b = scale·sin. */
  readonly transform: SimilarityTransform;
}

/** A face in the photo's coordinates, with the view in which it was detected. */
export interface Detection extends Face {
  readonly view: View;
}

export type DetectInView = (view: View) => Promise<Detection[]>;

export function sideFor(length: number): number {
  return Math.min(MAX_SIDE, MIN_SIDE * Math.ceil(length / MIN_SIDE));
}

/** Covers the scaled photo with views that overlap by at least `MIN_SIDE`. Any padding is at the right and bottom. */
export function tilesOf(photo: Pixels, scale: number): View[] {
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
export function centredView(x: number, y: number, scale: number, angle: number, side: number): View {
  const [a, b] = [scale * Math.cos(angle), -scale * Math.sin(angle)];
  const transform = { a, b, tx: side / 2 - a * x + b * y, ty: side / 2 - b * x - a * y };
  return { height: side, width: side, transform };
}

/** Maps a face from a view back to the photo. Its box is rotated as an ellipse, since a rectangle's would grow. */
export function inPhoto(face: Face, view: View): Detection {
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

/** Returns a face's roll in the photo. It averages the left-to-right and the eyes-to-mouth directions. */
export function rollOf({ landmarks }: Face): number {
  // `landmarks` holds (x, y) pairs: the eyes at 0 and 2, the mouth's corners at 6 and 8. Axis 0 is x, and 1 is y.
  const at = (index: number): number => landmarks[index] as number;
  const across = (axis: number): number => at(2 + axis) - at(axis) + at(8 + axis) - at(6 + axis);
  const down = (axis: number): number => at(6 + axis) - at(axis) + at(8 + axis) - at(2 + axis);
  // A quarter turn makes `down` (x, y) into (y, −x), which is parallel to `across`, so the two are added.
  return Math.atan2(across(1) - down(0), across(0) + down(1));
}

/** Returns the roll that a face has left in its view, from −π to π. */
export function rollInView(face: Detection): number {
  const roll = rollOf(face) - angleOf(face.view);
  return Math.atan2(Math.sin(roll), Math.cos(roll));
}

/** Returns the roll of a face that is upright in the view. */
export function angleOf({ transform: { a, b } }: View): number {
  return Math.atan2(-b, a);
}

/** Returns the centre and the side of the smallest square around a face's box. */
export function squareOf({ box: [left = 0, top = 0, right = 0, bottom = 0] }: Face): {
  x: number;
  y: number;
  side: number;
} {
  return { x: (left + right) / 2, y: (top + bottom) / 2, side: Math.max(1, right - left, bottom - top) };
}

export function isSameFace(a: Face, b: Face): boolean {
  return sharedArea(a.box, b.box) > 0.5 * Math.min(areaOf(a.box), areaOf(b.box));
}
