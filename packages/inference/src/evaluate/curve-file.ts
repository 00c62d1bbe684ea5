import { curvePoints, type RocCurve } from '@circlet/evaluation';
import { writeOutput } from './output-file.ts';

/**
 * Writes the points of the ROC curve (false and true accepts) and the DET curve (false accepts and rejects) as CSV.
 * Without a curve, it writes only the header. @throws WorkerUsageError
 */
export function writeCurve(path: string, curve: RocCurve | undefined): void {
  const rows = curve === undefined ? [] : curvePoints(curve).map((point) => Object.values(point).join(','));
  writeOutput('--curve', path, ['threshold,falseAccept,trueAccept,falseReject', ...rows, ''].join('\n'));
}
