import { curvePoints, type RocCurve } from '@circlet/evaluation';
import { writeOutput } from './output-file.ts';

/**
 * Writes the points of a ROC (false and true accepts) and DET curve (false accepts and rejects) as a table.
 * @param curve absent: a table without points
 * @throws WorkerUsageError
 */
export function writeCurve(path: string, curve: RocCurve | undefined): void {
  const rows = curve === undefined ? [] : curvePoints(curve).map((point) => Object.values(point).join(','));
  writeOutput('--curve', path, ['threshold,falseAccept,trueAccept,falseReject', ...rows, ''].join('\n'));
}
