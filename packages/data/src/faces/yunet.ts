// YuNet (Wu et al., 2023) predicts a face at each cell of three grids. This file reads those predictions as OpenCV's
// FaceDetectorYN does.

/** A face in an image. Coordinates are pixels of the upright image, and may lie outside it. */
export interface Face {
  /** Left, top, right and bottom. */
  readonly box: readonly number[];
  /** The x and y of both eyes, the nose and both mouth corners. Of each pair, the left one in an upright face is first. */
  readonly landmarks: readonly number[];
  /** The detector's confidence, from 0 to 1. */
  readonly score: number;
}

interface Size {
  readonly height: number;
  readonly width: number;
}

const STRIDES = [8, 16, 32];
const VALUES_PER_CELL = { cls: 1, obj: 1, bbox: 4, kps: 10 };
/** Non-maximum suppression drops a box whose IoU with a better one exceeds this threshold, which is OpenCV's default. */
const NMS_THRESHOLD = 0.3;

/** Returns the name and the number of values of each output, for an input whose sides are multiples of 32. */
export function yunetOutputLengths({ height, width }: Size): [name: string, length: number][] {
  return STRIDES.flatMap((stride) =>
    Object.entries(VALUES_PER_CELL).map(([name, values]): [string, number] => [
      `${name}_${stride}`,
      (height / stride) * (width / stride) * values,
    ]),
  );
}

/**
 * Returns the faces with at least `minScore`, the best first, after non-maximum suppression.
 * @param outputs - The network's outputs, concatenated in the order of {@link yunetOutputLengths}.
 */
export function yunetFaces(outputs: Float32Array, { height, width }: Size, minScore: number): Face[] {
  const candidates: Face[] = [];
  let offset = 0;
  for (const stride of STRIDES) {
    const next = (head: keyof typeof VALUES_PER_CELL): Float32Array => {
      const begin = offset;
      offset += (height / stride) * (width / stride) * VALUES_PER_CELL[head];
      return outputs.subarray(begin, offset);
    };
    const [classes, objectness, boxes, points] = [next('cls'), next('obj'), next('bbox'), next('kps')];
    classes.forEach((probability, cell) => {
      const score = Math.sqrt(Math.min(1, probability) * Math.min(1, objectness[cell] as number));
      if (!(score >= minScore)) return;
      const [column, row] = [cell % (width / stride), Math.floor(cell / (width / stride))];
      const [dx = 0, dy = 0, logWidth = 0, logHeight = 0] = boxes.subarray(4 * cell, 4 * cell + 4);
      const box = boxAround(column + dx, row + dy, Math.exp(logWidth), Math.exp(logHeight)).map((at) => at * stride);
      const landmarks = Array.from(
        points.subarray(10 * cell, 10 * cell + 10),
        (shift, index) => (shift + (index % 2 === 0 ? column : row)) * stride,
      );
      if ([...box, ...landmarks].every(Number.isFinite)) candidates.push({ box, landmarks, score });
    });
  }
  const faces: Face[] = [];
  for (const face of candidates.sort((a, b) => b.score - a.score)) {
    const isRepeated = ({ box }: Face): boolean => {
      const shared = sharedArea(box, face.box);
      return shared > NMS_THRESHOLD * (areaOf(box) + areaOf(face.box) - shared);
    };
    if (!faces.some(isRepeated)) faces.push(face);
  }
  return faces;
}

export function boxAround(x: number, y: number, width: number, height: number): number[] {
  return [x - width / 2, y - height / 2, x + width / 2, y + height / 2];
}

export function areaOf([left = 0, top = 0, right = 0, bottom = 0]: readonly number[]): number {
  return Math.max(0, right - left) * Math.max(0, bottom - top);
}

/** Returns the area of two boxes' intersection, which has the larger left and top and the smaller right and bottom. */
export function sharedArea(a: readonly number[], b: readonly number[]): number {
  return areaOf(a.map((edge, index) => (index < 2 ? Math.max : Math.min)(edge, b[index] as number)));
}
