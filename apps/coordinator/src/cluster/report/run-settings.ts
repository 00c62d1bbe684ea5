import type { Fact } from '@circlet/report';
import { isBuiltIn, type Recipe } from '@circlet/recipe';
import { describeDevices } from '../run-folder/worker-devices.ts';
import type { StoredReport, StoredStart } from './run-files-format.ts';

/** Lists the training setup for the report. Unknown values are omitted. */
export function listSettings(
  recipe: Recipe,
  start: StoredStart | null,
  report: StoredReport | null,
  engine: string | null,
  machine: string | null,
): readonly Fact[] {
  const { model, data, losses, batch, optimizer, epochs } = recipe;
  const [height, width, channels] = model.inputShape;
  const threads = report?.threadsPerWorker ?? start?.threadsPerWorker ?? null;
  const variant = model.backbone === 'vit' ? (model.vit?.size ?? 'small') : model.depth;
  const size = isBuiltIn('backbone', model.backbone) ? ` ${variant}, width ${model.width}` : '';
  const gpus = start?.gpus ?? [];
  const settings: readonly (readonly [string, string | null])[] = [
    ['Recipe', recipe.name],
    ['Data', data.source && [data, ...(data.more ?? [])].map(({ source }) => source).join(', ')],
    ['Training classes', report === null ? null : report.data.classes.toLocaleString('en')],
    ['Training images', report === null ? null : report.data.images.toLocaleString('en')],
    [
      'Unreadable images',
      report === null || report.data.skipped.length === 0 ? null : String(report.data.skipped.length),
    ],
    ['Backbone', `${model.backbone}${size}, ${model.embeddingDimension} dimensions`],
    ['Plugins', recipe.plugins?.join(', ') ?? null],
    ['Images', `${height} × ${width}, ${channels === 1 ? 'grey' : 'RGB'}`],
    ['Parameters', report === null ? null : report.parameters.toLocaleString('en')],
    ['Losses', losses.map(lossText).join(' + ')],
    ['Global batch', `${batch.global} images`],
    ['Optimizer', `${optimizer.kind}, learning rate ${optimizer.learningRate}, ${recipe.schedule.kind} schedule`],
    ['Length', recipe.maxSteps === null ? `${epochs} epochs` : `${epochs} epochs, at most ${recipe.maxSteps} steps`],
    ['Precision', report?.precision ?? recipe.precision],
    ['Computed on', describeDevices(start?.devices ?? [])],
    ['Engine', report?.engine ?? engine],
    ['Machine', machine],
    ['Workers', String(report?.workers ?? start?.workers ?? '')],
    ['Threads per worker', threads === null ? null : String(threads)],
    ['GPUs', gpus.length === 0 ? null : gpus.join(', ')],
    ['Weights from step', report?.modelStep == null ? null : String(report.modelStep)],
    ['Seed', String(recipe.seed)],
    ['Resumed from', start?.resumedFrom ?? null],
    ['Forked from', start?.forkedFrom ?? null],
    ['Started', start === null ? null : minuteOf(start.startedAt)],
    ['Circlet', report?.versions.circlet ?? start?.circlet ?? null],
    ['Code hash', start?.codeHash ?? null],
    ['Plugins’ hash', recipe.pluginsHash ?? null],
    ['Node', report?.versions.node ?? start?.node ?? null],
  ];
  return settings.flatMap(([name, value]) => (value === null || value === '' ? [] : [{ name, value }]));
}

/** Formats a time as `2026-11-27 15:00 UTC`. Text that is not a time is returned unchanged. */
export function minuteOf(time: string): string {
  const ms = Date.parse(time);
  return Number.isNaN(ms) ? time : `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

function lossText(loss: Recipe['losses'][number]): string {
  const parts = Object.entries(loss)
    .filter(([key]) => ['gamma', 'margin', 'scale'].includes(key))
    .map(([key, value]) => `${key} ${String(value)}`);
  return [loss.kind, ...parts].join(' ');
}
