import type { SimilarityTransform } from '../warp.ts';

/**
 * Returns the least-squares similarity transform from one set of points to another (Umeyama, PAMI 1991). In 2D it has a
 * closed form: with centred points s and d, a = Σ s·d ∕ Σ|s|² and b = Σ (s × d) ∕ Σ|s|². It never mirrors, even for a
 * profile in which the right eye lies left of the left one.
 *
 * @param from The x and y of each source point, [P × 2].
 * @param to The target points, [P × 2].
 * @throws Error if the source points coincide or are not finite
 */
export function similarityTransform(from: readonly number[], to: readonly number[]): SimilarityTransform {
  const numPoints = from.length / 2;
  if (from.length !== to.length || numPoints < 2 || !from.every(Number.isFinite)) {
    throw new Error(`expected ${to.length / 2} landmarks, got ${from.length / 2}, or some that are not numbers`);
  }
  const [fromX, fromY] = centre(from);
  const [toX, toY] = centre(to);
  let [squaredNorm, dot, cross] = [0, 0, 0];
  for (let p = 0; p < numPoints; p++) {
    const [sx, sy] = [(from[2 * p] as number) - fromX, (from[2 * p + 1] as number) - fromY];
    const [dx, dy] = [(to[2 * p] as number) - toX, (to[2 * p + 1] as number) - toY];
    squaredNorm += sx * sx + sy * sy;
    dot += sx * dx + sy * dy;
    cross += sx * dy - sy * dx;
  }
  const [a, b] = [dot / squaredNorm, cross / squaredNorm];
  if (!(squaredNorm > 0) || !Number.isFinite(a) || !Number.isFinite(b) || (a === 0 && b === 0)) {
    throw new Error('the landmarks of the face are all at the same point');
  }
  return { a, b, tx: toX - a * fromX + b * fromY, ty: toY - b * fromX - a * fromY };
}

function centre(points: readonly number[]): [number, number] {
  let [x, y] = [0, 0];
  for (let i = 0; i < points.length; i += 2) {
    x += points[i] as number;
    y += points[i + 1] as number;
  }
  return [(2 * x) / points.length, (2 * y) / points.length];
}
