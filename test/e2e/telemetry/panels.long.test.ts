// Compares the value of each Grafana panel with one that did not pass through the metrics: from the ledger, the clock,
// the operating system, the log, or the faults that the test has planted.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '@circlet/testing/free-port';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { queriesByPanel } from '../../docs/support/dashboard.ts';
import type { RunEvent } from '../support/events.ts';
import { temporaryPlace } from '../support/place.ts';
import { kill, workspace } from '../support/program.ts';
import { hasPrometheus, RULES, startPrometheus } from '../support/prometheus.ts';
import { launch, stop, trainsWith, workersOf } from '../support/runs.ts';

const [BATCH, PIXELS, DIMENSION, TOTAL_STEPS, TRAINING_IMAGES] = [8, 16 * 16, 8, 50_000, 24];
const recipeOf = (data: string) => `name: fragile
model: { backbone: fragile, inputShape: [16, 16, 1], embeddingDimension: ${DIMENSION} }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
data:
  { source: ${data}, unseenEvery: 2, sampler: { P: 4, K: 2 }, transforms: [{ kind: fragile }], normalization: { mean: [0.5], std: [0.5] } }
batch: { global: ${BATCH} }
optimizer: { kind: sgd, learningRate: 0.0000001, weightDecay: 0, maxRefused: 100 }
epochs: ${TOTAL_STEPS}
maxSteps: ${TOTAL_STEPS}
checkpoints: { everySteps: 20 }
validation: { everySteps: 5 }
`;

type LedgerLine = { kind: string } & Record<'steps' | 'positions', [number, number]>;

const sum = (values: readonly number[]) => values.reduce((all, value) => all + value, 0);
const timeOf = (event: RunEvent) => Date.parse(event['time'] as string) / 1000;

/** Reads a process's CPU seconds and resident bytes from Linux. */
function usageOf(pid: number) {
  const ticks = readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /, '')
    .split(' ')
    .slice(11, 13);
  const [, kilobytes] = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))!;
  return { cpu: sum(ticks.map(Number)) / 100, bytes: 1024 * Number(kilobytes) };
}

/** Gives a query's rates a window of this length, also those within the recording rules that it uses. */
function overWindow(query: string, seconds: number): string {
  const { groups } = parse(RULES) as { groups: { rules: { record: string; expr: string }[] }[] };
  const rules = new Map(groups[0]!.rules.map(({ record, expr }) => [record, expr]));
  const inlined = (text: string): string =>
    text.replaceAll(/(circlet:\w+)(\{.*?\})?/g, (selector, name: string) =>
      rules.has(name) ? `((${inlined(rules.get(name)!)}) and last_over_time(${selector}[1h]))` : selector,
    );
  return inlined(query)
    .replaceAll(/\[\d+m/g, `[${seconds}s`)
    .replaceAll(/\$run|\$worker/g, '.*')
    .replaceAll('$__range', '1h');
}

/** Returns the panels that the guide lists as unchecked. */
function uncheckedPanels(): string[] {
  const guide = readFileSync(join(workspace, 'tools/monitoring/README.md'), 'utf8');
  const titles = guide.match(/^\| .*?\|/gm)!.flatMap((cell) => cell.slice(1, -1).trim().split(', '));
  return [...queriesByPanel.keys()].filter((panel) => titles.includes(panel.split(' / ')[1]!));
}

it.skipIf(!hasPrometheus)('every panel shows the value that was measured apart from it', async () => {
  using place = temporaryPlace();
  const port = await freePort();
  await using prometheus = await startPrometheus(place, port);
  const file = (name: string) => join(place.path, name);
  writeFileSync(file('fragile.yaml'), recipeOf(place.data));
  const plugin = `--plugin=${join(import.meta.dirname, '../support/fragile-model.mjs')}`;
  const flags = ['--workers=2', '--min-workers=2', '--decoders=1', '--hang-timeout=15', '--skip-embeddings'];
  await using program = launch(place, [
    '--recipe=fragile.yaml',
    plugin,
    '--run-dir=run',
    `--metrics-port=${port}`,
    ...flags,
  ]);
  const logged = (name: string) => program.log.filter(({ event }) => event === name);
  const trains = (count: number) => {
    const last = logged('step').at(-1)?.step ?? 0;
    return program.logged(({ event, step = 0 }) => event === 'step' && step >= last + count);
  };
  /** Stalls the images until Prometheus has seen every step. So a busy machine cannot move a step into another window. */
  const standStill = async (until: string) => {
    writeFileSync(file('stuck'), '');
    await prometheus.untilTrue(until);
    const seconds = Date.now() / 1000;
    const usage = workersOf(program).map(({ pid }) => usageOf(pid));
    await prometheus.untilTrue(`count(timestamp(circlet_worker_rank) > ${seconds + 2}) == 2`);
    return { seconds, usage, last: logged('step').at(-1)!, events: place.events('run') };
  };

  await trains(10);
  kill(workersOf(program)[1]!.pid);
  await trainsWith(program, 2);
  writeFileSync(file('black'), '');
  await prometheus.untilTrue('circlet_batches_refused_total > 3');
  rmSync(file('black'));
  for (let count = 0; count < 3; count++)
    await (await fetch(`http://127.0.0.1:${port}/metrics`, { method: 'POST' })).text();
  await trains(20);
  const begin = await standStill('changes(circlet_step[8s]) == 0 and count_over_time(circlet_step[8s]) > 6');
  rmSync(file('stuck'));
  await Promise.all([trains(100), sleep(25_000)]);
  const end = await standStill('circlet_hang_seconds > 7 and on () circlet:run_state{state="stalled"}');
  rmSync(file('stuck'));
  await stop(program);

  const seconds = Math.round(end.seconds - begin.seconds);
  const checked = new Set<string>();
  /** Returns the values of a panel's query. `label` selects the series that have it as the value of any label. */
  const shown = async (panel: string, query = 0, label = 'run') => {
    checked.add(panel);
    const samples = await prometheus.query(overWindow(queriesByPanel.get(panel)![query]!, seconds), end.seconds);
    return samples
      .filter(({ metric }) => Object.values(metric).includes(label))
      .toSorted((a, b) => (a.metric['worker'] ?? '').localeCompare(b.metric['worker'] ?? ''))
      .map(({ value }) => Number(value[1]));
  };
  const expectNear = (what: string, value: number, truth: number, tolerance: number) => {
    expect
      .soft(Math.abs(value - truth), `${what} shows ${value} for ${truth}`)
      .toBeLessThanOrEqual(tolerance * Math.abs(truth));
  };
  const check = async (panel: string, truth: unknown, { query = 0, label = 'run', within = 1e-6 } = {}) => {
    const [values, truths] = [await shown(panel, query, label), [truth].flat() as number[]];
    expect.soft(values, `${panel} ${query} ${label}`).toHaveLength(truths.length);
    values.forEach((value, at) => expectNear(`${panel} ${query} ${label}`, value, truths[at]!, within));
  };
  // Prometheus extrapolates a rate to the ends of its window, and a busy machine delays the lines of the log.
  const [RATE, CLOCK] = [{ within: 0.15 }, { within: 0.35 }];
  const both = (value: number) => [value, value];

  // The ledger has the images and the skipped batches.
  const ledger = readFileSync(file('run/ledger.jsonl'), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as LedgerLine);
  const lines = (kind: string) => ledger.filter((line) => line.kind === kind);
  const positionAfter = ({ step = NaN }: RunEvent) => {
    const { steps, positions } = lines('trained').findLast((line) => line.steps[0] <= step)!;
    return positions[0] + ((positions[1] - positions[0]) * (step + 1 - steps[0])) / (steps[1] - steps[0]);
  };
  const numRefused = lines('refused').length;
  const numSteps = positionAfter(end.last) / BATCH - numRefused;
  const speed = (positionAfter(end.last) - positionAfter(begin.last)) / seconds;
  await check('Overview / Progress', numSteps / TOTAL_STEPS);
  await check('Overview / Images per second', speed, RATE);
  await check('Overview / Workers table', both(speed / 2), { query: 1, ...RATE });
  await check('Is it fast? / Images per second', speed, RATE);
  await check('Is it learning? / Epochs', (numSteps * BATCH) / TRAINING_IMAGES);
  await check('Is it healthy? / Samples in the ledger', positionAfter(end.last));
  await check('Is it healthy? / Faults', numRefused);
  await check('Is it healthy? / Faults', sum(lines('abandoned').map(({ steps }) => steps[1] - steps[0])), { query: 1 });
  await check('Each worker / Skipped steps and corrupt images', both(numRefused));

  // The model is one matrix, which takes a product in each pass. The loss and the embeddings add a little.
  const flops = speed * 2 * 2 * PIXELS * DIMENSION;
  await check('Each worker / FLOP/s', both(flops / 2), CLOCK);
  await check('Is it fast? / Fraction of peak FLOP/s', flops / sum(await shown('Each worker / FLOP/s', 1)), CLOCK);
  await check('Each worker / Bytes reduced or gathered', both((speed / BATCH) * 4 * PIXELS * DIMENSION), {
    label: 'bulk',
    ...CLOCK,
  });

  // The operating system has the workers' CPU time and memory.
  const cores = end.usage.map(({ cpu }, at) => (cpu - begin.usage[at]!.cpu) / seconds);
  const bytes = end.usage.map((usage) => usage.bytes);
  await check('Overview / Workers table', cores, { query: 4, ...RATE });
  await check('Overview / Workers table', bytes, { query: 5, ...CLOCK });
  await check('Processes and GPUs / CPU cores', sum(cores), RATE);
  await check('Processes and GPUs / Memory', sum(bytes), CLOCK);

  // The clock has timed the lines of the log. A validation lasts from a step's line to that of its scores.
  const steps = logged('step').filter(({ step = 0 }) => step > begin.last.step! && step <= end.last.step!);
  const scoresAfter = ({ step = 0 }: RunEvent) => logged('evaluation').find((scores) => scores.step === step + 1);
  const validations = steps.filter(scoresAfter).map((step) => timeOf(scoresAfter(step)!) - timeOf(step));
  const meanValidation = sum(validations) / validations.length;
  await check('Is it fast? / Where the time goes', sum(validations) / seconds, { label: 'validation', ...CLOCK });
  await check('Is it fast? / Step time by phase', meanValidation, { label: 'validation', ...CLOCK });
  await check('Each worker / Step time by phase', both(meanValidation), { label: 'validation', ...CLOCK });
  const [accounted] = await prometheus.query(`sum(rate(circlet_training_seconds_total[${seconds}s]))`, end.seconds);
  expectNear('The account of one second', Number(accounted?.value[1]), 1, RATE.within);
  // The workers count a stall when it has ended, and the account counts it while it lasts.
  const stalledFor = (moment: typeof end) => moment.seconds - timeOf(moment.last);
  const phaseSeconds = (phase: string) =>
    sum(steps.map((step) => (step['seconds'] as Record<string, number>)[phase] ?? 0));
  const stepSeconds = timeOf(end.last) - timeOf(begin.last) - sum(validations) - phaseSeconds('checkpoint');
  const waited = stepSeconds - phaseSeconds('gradients') - phaseSeconds('apply');
  await check('Is it fast? / Where the time goes', (waited - stalledFor(begin) + stalledFor(end)) / seconds, {
    label: 'images',
    ...CLOCK,
  });
  await check('Is it fast? / All-reduce overlap and input stall', waited / stepSeconds, { query: 1, ...CLOCK });
  await check('Overview / Workers table', both(waited / seconds), { query: 2, ...CLOCK });
  await check('Each worker / Waiting', both(waited / seconds), { label: 'data', ...CLOCK });
  await check('Is it healthy? / Hangs and recovery', stalledFor(end), CLOCK);
  // The slope of a fitted line weighs each step by a parabola over the window.
  const places = steps.map((step) => (timeOf(step) - begin.seconds) / seconds);
  const slope = sum(places.map((at) => 6 * at * (1 - at))) / seconds;
  await check('Overview / Time left', (TOTAL_STEPS - numSteps) / slope, CLOCK);

  // The log has the numbers of the last step and of the last validation.
  const { recallAt1, mapAtR } = scoresAfter(steps.findLast(scoresAfter)!)!['scores'] as Record<string, number>;
  await check('Overview / Score', recallAt1);
  await check('Is it learning? / Scores', mapAtR, { label: 'mapAtR' });
  await check('Overview / Loss', end.last['loss']);
  await check('Is it learning? / Loss', end.last['loss']);
  await check('Is it learning? / Learning rate', end.last['learningRate']);
  await check('Is it learning? / Gradient norm', end.last['gradientNorm']);
  await check('Is it learning? / Similarities', end.last['meanPositive'], { label: 'positive' });
  await check('Is it learning? / Similarities', end.last['meanNegative'], { label: 'negative' });
  const count = (name: string) => end.events.filter(({ event }) => event === name).length;
  await check('Is it healthy? / Checkpoints', count('checkpoint saved'), { label: 'saved' });

  // The test has killed a worker, spoilt some batches, sent three wrong requests and stalled the images.
  await check('Overview / State', 2, { label: 'stalled' });
  await check('Overview / Alerts', 2, { label: 'CircletNotFinite' });
  for (const [query, number] of [2, 2, 0].entries()) await check('Overview / Workers', number, { query });
  expect((await shown('Overview / Workers table')).toSorted()).toEqual([0, 1]);
  await check('Is it healthy? / Workers by state', end.usage.length, { label: 'training' });
  await check('Is it healthy? / Generations and lost workers', count('generation formed'));
  await check('Is it healthy? / Generations and lost workers', 1, { query: 1 });
  expect(sum(await shown('Is it healthy? / Generations and lost workers', 2))).toBe(1);
  expect(sum(await shown('Is it healthy? / Rejected connections'))).toBe(3);

  expect([...queriesByPanel.keys()].filter((panel) => !checked.has(panel))).toEqual(uncheckedPanels());
});
