import type { Style } from '@circlet/common';
import { formatSpeed } from '@circlet/common/format';
import { percent } from '@circlet/common/internal/rounded';
import type { Help, Prediction, Scenario } from '@circlet/prediction';

/** How many changes are shown for each number of workers. */
const MAX_SUGGESTIONS = 3;

/**
 * Formats the predicted step times, with a row for each number of workers, followed by the changes that would speed
 * them up. A lane is a parallel all-reduce stream, and `wire` is the dtype in which gradients are sent.
 */
export function formatPredictions(
  scenarios: readonly Scenario[],
  predictions: readonly Prediction[],
  style: Style,
): string {
  const [scenario] = scenarios;
  return [
    ...(scenario === undefined ? [] : introduction(scenario, algorithmsOf(scenarios))),
    '',
    style.dim(row(['workers', 'step', 'images/s', 'efficiency', 'all-reduce', 'overlapped'], 'bottleneck')),
    ...predictions.map((prediction) => style.accent(predictionRow(prediction))),
    '',
    style.bold('What would help'),
    style.dim(row(['workers', 'speedup', 'efficiency'], 'change')),
    ...predictions.flatMap(suggestionRows),
  ].join('\n');
}

/** Lists the prediction's inputs. `spread` is the relative standard deviation of a rank's compute time. */
function introduction({ profile, cluster, strategy, spread }: Scenario, algorithms: string): string[] {
  const { measured } = profile;
  const { link, laneBytesPerSecond, workersPerHost, localLink } = cluster;
  const lane = Number.isFinite(laneBytesPerSecond) ? ` of at most ${perSecond(laneBytesPerSecond)}` : '';
  const local =
    workersPerHost === 1 ? '' : `, ${workersPerHost} workers on a host at ${perSecond(localLink.bytesPerSecond)}`;
  const accumulationText =
    strategy.accumulation === 1 ? '' : `, gradient accumulation over ${strategy.accumulation} micro-batches`;
  return [
    `profile     ${profile.name}`,
    `measured    ${measured.when.slice(0, 10)}, ${measured.workers} workers, ${measured.machine}, ${measured.steps} steps`,
    `batch       ${Math.round(profile.images * strategy.accumulation)} images for each worker, so the global batch grows with the workers`,
    `link        ${perSecond(link.bytesPerSecond)} of payload, ${seconds(link.latencySeconds)} of latency${local}`,
    `all-reduce  ${algorithms}, ${strategy.wire}, ${strategy.lanes} lane${strategy.lanes === 1 ? '' : 's'}${lane}${accumulationText}; compute time varies by ${percent(spread, 1)}`,
    ...(strategy.powerSGDRank === undefined
      ? []
      : [`PowerSGD    rank ${strategy.powerSGDRank}; the time to compress is not included`]),
  ];
}

/** Names the all-reduce algorithm, with the numbers of workers if it differs between them. */
function algorithmsOf(scenarios: readonly Scenario[]): string {
  const names = [...new Set(scenarios.map(({ strategy }) => strategy.algorithm))];
  const workersWith = (name: string): number[] =>
    scenarios.filter(({ strategy }) => strategy.algorithm === name).map(({ cluster }) => cluster.workers);
  return names
    .map((name) => (names.length === 1 ? name : `${name} (${workersWith(name).join(', ')} workers)`))
    .join(', ');
}

function predictionRow(prediction: Prediction): string {
  const { workers, stepSeconds, imagesPerSecond, efficiency, reduceSeconds, hiddenShare, bottleneck } = prediction;
  const speed = [seconds(stepSeconds), formatSpeed(imagesPerSecond), percent(efficiency, 1)];
  return row([String(workers), ...speed, seconds(reduceSeconds), percent(hiddenShare, 1)], bottleneck.what);
}

function row(cells: readonly string[], last: string): string {
  return `${cells.map((cell, index) => cell.padStart(index === 0 ? 9 : 12)).join('')}  ${last}`;
}

function suggestionRows({ workers, helps }: Prediction): string[] {
  if (helps.length === 0) return [row([String(workers), '', ''], 'nothing in how the gradients are exchanged')];
  return helps
    .slice(0, MAX_SUGGESTIONS)
    .map((help) => row([String(workers), `×${help.speedUp.toFixed(2)}`, percent(help.efficiency, 1)], nameOf(help)));
}

function nameOf({ strategy }: Help): string {
  const { accumulation, wire, lanes, algorithm } = strategy;
  if (accumulation !== undefined) return `accumulating ${accumulation} micro-batches`;
  if (strategy.powerSGDRank !== undefined) return `PowerSGD at rank ${strategy.powerSGDRank}`;
  if (wire !== undefined) return `${wire} on the wire`;
  if (lanes !== undefined) return `${lanes} lanes`;
  return `${algorithm} all-reduce`;
}

function perSecond(bytes: number): string {
  return bytes >= 1e9 ? `${Number((bytes / 1e9).toPrecision(3))} GB/s` : `${Number((bytes / 1e6).toPrecision(3))} MB/s`;
}

function seconds(value: number): string {
  if (value >= 1) return `${value.toFixed(2)} s`;
  return value >= 1e-3 ? `${Number((value * 1e3).toPrecision(3))} ms` : `${Number((value * 1e6).toPrecision(3))} µs`;
}
