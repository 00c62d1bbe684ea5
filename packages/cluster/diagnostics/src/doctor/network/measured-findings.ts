import { commandLine, formatBytes, listSome } from '@circlet/common';
import { check, type Finding } from '../finding.ts';
import { grouped } from '../grouped.ts';
import type { Edge, Measured } from './try-edge.ts';

/** A longer round trip noticeably delays the all-reduce of a step's last bucket. */
const MAX_ROUND_TRIP_MS = 5;
/** A link below this fraction of the fastest one's bandwidth is reported, because it limits the whole ring. */
const MIN_BANDWIDTH_FRACTION = 0.5;
/** This is half of 1 Gbit/s. At that rate IResNet100's 261 MB of gradients take over four seconds. */
const MIN_BYTES_PER_SECOND = 60e6;
/** With a larger clock offset, the logs of several hosts cannot be merged in order. */
const MAX_SKEW_MS = 100;

interface MeasuredEdge extends Measured {
  readonly source: string;
  readonly target: string;
}

/**
 * Judges the bandwidth, latency and clock offset that `circlet doctor` measured on each connection between two hosts,
 * and merges one host's similar problems. `aheadMs` is how far the target's clock is ahead of the source's.
 */
export function measuredFindings(edges: readonly Edge[], names: readonly string[]): Finding[] {
  const measured = edges.flatMap(({ from, to, attempt }) =>
    attempt?.outcome === 'measured' ? [{ source: names[from] as string, target: names[to] as string, ...attempt }] : [],
  );
  const rates = measured.map(({ bytesPerSecond }) => bytesPerSecond);
  const [slowest, fastest] = [Math.min(...rates), Math.max(...rates)];
  if (measured.length === 0) return [];
  const maxRoundTripMs = Math.max(...measured.map(({ roundTripMs }) => roundTripMs));
  const slow = measured.filter(({ bytesPerSecond }) => bytesPerSecond < MIN_BANDWIDTH_FRACTION * fastest);
  const far = measured.filter(({ roundTripMs }) => roundTripMs > MAX_ROUND_TRIP_MS);
  const predictOption = `--link=${formatBytes(slowest).replace(' ', '')}/s,latency=${Math.max(1, Math.round((maxRoundTripMs / 2) * 1000))}us`;
  return [
    ...groupBySource(slow).map(({ label, links }) =>
      check('bandwidth').warning(
        `${label} carries ${formatRateRange(links)} where others carry ${formatBytes(fastest)}/s, ` +
          "and the slowest link limits the all-reduce; check that link's speed, cable and other traffic",
      ),
    ),
    fastest < MIN_BYTES_PER_SECOND
      ? check('bandwidth').warning(
          `the links carry ${formatRateRange(measured)}, so the all-reduce will slow training down; ` +
            `use a faster network or one host, and estimate the cost with ${commandLine('predict')} ${predictOption}`,
        )
      : check('bandwidth').ok(
          `the links carry ${formatRateRange(measured)}; estimate the training speed with ${commandLine('predict')} ${predictOption}`,
        ),
    ...groupBySource(far).map(({ label, links }) =>
      check('latency').warning(
        `a round trip from ${label} takes ${milliseconds(Math.max(...links.map(({ roundTripMs }) => roundTripMs)))}, ` +
          'and every step waits for it; move the hosts closer together, or make steps longer',
      ),
    ),
    ...(far.length === 0 ? [check('latency').ok(`the longest round trip takes ${milliseconds(maxRoundTripMs)}`)] : []),
    ...skewFindings(measured),
  ];
}

/** Groups connections by their source host, with a label for each group. */
function groupBySource(edges: readonly MeasuredEdge[]): { label: string; links: readonly MeasuredEdge[] }[] {
  return [...grouped(edges.map((edge) => [edge.source, edge]))].map(([source, links]) => ({
    label: `${source} to ${listSome(links.map(({ target }) => target))}`,
    links,
  }));
}

function skewFindings(measured: readonly MeasuredEdge[]): Finding[] {
  // Each pair is measured in both directions, so a clock that is behind shows as the other one being ahead.
  const skewed = measured.filter(({ aheadMs, uncertaintyMs }) => aheadMs - uncertaintyMs > MAX_SKEW_MS);
  const maxOffsetMs = Math.max(...measured.map(({ aheadMs, uncertaintyMs }) => Math.abs(aheadMs) + uncertaintyMs));
  if (skewed.length === 0) return [check('clock').ok(`wall clocks agree within ${milliseconds(maxOffsetMs)}`)];
  return [...grouped(skewed.map((edge) => [edge.target, edge]))].map(([ahead, links]) => {
    const { aheadMs, uncertaintyMs } = links.reduce((a, b) => (b.aheadMs > a.aheadMs ? b : a));
    const behind = listSome(links.map(({ source }) => source));
    return check('clock').warning(
      `the clock of ${ahead} is ${milliseconds(aheadMs)} ± ${milliseconds(uncertaintyMs)} ahead of that of ${behind}, ` +
        'so their logs will not line up; synchronize both with NTP',
    );
  });
}

function formatRateRange(edges: readonly Measured[]): string {
  const rates = edges.map(({ bytesPerSecond }) => bytesPerSecond);
  const [slowest, fastest] = [Math.min(...rates), Math.max(...rates)].map((rate) => `${formatBytes(rate)}/s`);
  return slowest === fastest ? `${slowest}` : `${slowest} to ${fastest}`;
}

function milliseconds(value: number): string {
  return value >= 1_000 ? `${(value / 1000).toFixed(1)} s` : `${Number(value.toPrecision(2))} ms`;
}
