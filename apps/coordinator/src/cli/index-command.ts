// The commands on an index share these flags and helpers.
import { commandLine, type Flag, readable, UsageError } from '@circlet/common';
import { formatRate } from '@circlet/common/threshold';
import type { Calibration, IndexItem } from '@circlet/index';
import { LOAD_MODEL_FLAGS, MODEL } from '@circlet/worker/tasks';
import { prepareReporter } from '../operations/prepare-progress.ts';
import type { TaskContext } from '../cluster/processes/worker-program.ts';
import { taskCommand } from './task-command.ts';

export const INDEX: Flag = {
  name: 'index',
  value: 'FOLDER|URL',
  help: 'Folder of the index, or its postgres:// URL (docs/use/recognition.md)',
  isRequired: true,
};

export const INDEX_MODEL: Flag = {
  name: 'model',
  value: 'FILE',
  help: `${MODEL.help}; default: the index’s model, or runs/latest for a new index`,
};

export const INDEX_MODEL_FLAGS: readonly Flag[] = [
  INDEX_MODEL,
  ...LOAD_MODEL_FLAGS.filter(({ name }) => name !== 'model' && name !== 'max-batch'),
];

export const FALSE_IDENTIFICATION_RATE: Flag = {
  name: 'false-identification-rate',
  value: 'RATE',
  help: 'Fraction of strangers that may get a label; default: what index calibrate last set, or 0.01',
  parse: numberParser('a fraction between 0 and 1, such as 0.01', (value) => value > 0 && value < 1),
};

export const THRESHOLD: Flag = {
  name: 'threshold',
  value: 'COSINE',
  help: 'Lowest similarity that counts as a match',
  parse: numberParser('a cosine from -1 to 1', (value) => Math.abs(value) <= 1),
};

export const BOX: Flag = {
  name: 'box',
  value: 'LEFT,TOP,RIGHT,BOTTOM',
  help: 'Part of the image to use, in pixels. A face model takes the face in it',
};

/** Parses a value of `--box`. @throws UsageError */
export function parseBox(text: string): number[] {
  const box = text.split(',').map((edge) => (edge.trim() === '' ? NaN : Number(edge)));
  const [left = 0, top = 0, right = 0, bottom = 0] = box;
  if (box.length === 4 && box.every(Number.isFinite) && right > left && bottom > top) return box;
  throw new UsageError(`--box: expected left, top, right and bottom in pixels, such as 40,10,140,130, got '${text}'`);
}

function numberParser(expected: string, isValid: (value: number) => boolean): NonNullable<Flag['parse']> {
  return (flag, text) => {
    if (String(text).trim() !== '' && isValid(Number(text))) return Number(text);
    throw new UsageError(`${flag}: expected ${expected}, got '${String(text)}'`);
  };
}

export type IndexContext = TaskContext & Required<Pick<TaskContext, 'onLine'>>;

/** Runs an operation with a progress line. With `json`, its result is printed as the last line. */
export function indexCommand(
  operation: (context: IndexContext) => Promise<object>,
  json: boolean | undefined,
): Promise<number> {
  return taskCommand(async (context) => {
    using display = prepareReporter(process.stderr, () => performance.now());
    const onLine = (text: string): void => {
      // Disposing only erases the progress line, so the display can still be updated afterwards.
      display[Symbol.dispose]();
      context.onLine?.(text);
    };
    const result = await operation({
      ...context,
      onLine,
      onProgress: ({ numDone, numImages: numItems, numBroken }) => {
        if (numDone < numItems) display.update({ numDone, numItems, numBroken, numDuplicates: 0, numBefore: 0 });
      },
    });
    if (json === true) onLine(JSON.stringify(result));
    return result;
  });
}

export function calibrationLines({ threshold, falseIdentificationRate, missRate, warnings }: Calibration): string[] {
  const rate = (value: number | null): string => (value === null ? 'not measurable' : formatRate(value));
  return [
    `An image gets a label at a similarity of ${threshold.toFixed(4)} or more`,
    `  strangers that get a label: ${rate(falseIdentificationRate)}; enrolled things that are missed: ${rate(missRate)}`,
    ...warnings.map((text) => `  ${text}`),
  ];
}

export function itemLine({ id, label, path, box, metadata }: Omit<IndexItem, 'digest'>): string {
  const fields = [
    String(id).padStart(6),
    label,
    path ?? '',
    box?.map(Math.round).join(',') ?? '',
    Object.keys(metadata).length > 0 ? JSON.stringify(metadata) : '',
  ];
  return fields
    .filter(Boolean)
    .map((field) => readable(field, 500))
    .join('  ');
}

/** Lists the items that stay enrolled without their files. `fault` says what those files are or have. */
export function goneLines(gone: readonly IndexItem[], fault: string): string[] {
  if (gone.length === 0) return [];
  return [
    `These items stay enrolled, although their files ${fault}:`,
    ...gone.map(itemLine),
    `To erase them, pass their ids to: ${commandLine('index')} remove`,
  ];
}
