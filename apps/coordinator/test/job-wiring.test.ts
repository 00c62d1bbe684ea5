// Follows the flags of `launch` and `train` into a real job, in this process. Only the workers' processes are replaced.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import dns from 'node:dns/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { runFolderClient, writeCheckpoint, writeSafetensors } from '@circlet/checkpoint';
import { MODEL_WAIT_PHASE } from '@circlet/checkpoint/internal';
import { CIRCLET_VERSION, styleFor } from '@circlet/common';
import { machineId } from '@circlet/common/internal';
import { guardFolder } from '@circlet/common/internal/files';
import { applyOverrides, formatRecipe, parseRecipe, presetText } from '@circlet/recipe';
import { locateRuntime } from '@circlet/tensorflow';
import { fakeNvidiaSmi, listing } from '@circlet/testing/fake-nvidia-smi';
import { temporaryFolder } from '@circlet/testing/folders';
import { freePort } from '@circlet/testing/free-port';
import { failure, naming, usageError } from '@circlet/testing/matchers';
import { readPolicyOf } from '@circlet/testing/read-policy';
import { refuseCall } from '@circlet/testing/refused-calls';
import { request } from 'undici';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { parseOptions, parserOf } from '../src/cli/command.ts';
import { loadCommand } from '../src/cli/commands.ts';
import { prepare } from '../src/cli/commands/prepare.ts';
import { formatStatus } from '../src/cli/output/status-text.ts';
import * as dashboard from '../src/cluster/dashboard/live-run.ts';
import { readState } from '../src/cluster/failover/state-file.ts';
import * as stepTime from '../src/cluster/health/step-time/watch-step-time.ts';
import type { Job } from '../src/cluster/job/job.ts';
import * as routing from '../src/cluster/job/route-messages.ts';
import * as taskGroups from '../src/cluster/launchers/task-group.ts';
import * as workerProcesses from '../src/cluster/processes/worker-processes.ts';
import * as locks from '../src/cluster/run-folder/run-lock.ts';
import { readStatus } from '../src/cluster/run-folder/status-file.ts';
import { resumePoint } from '../src/cluster/settings/resume-point.ts';
import { readRunFacts } from '../src/cluster/status/run-facts.ts';
import { summarize } from '../src/cluster/status/run-summary.ts';
import * as downloads from '../src/cluster/storage/download-run.ts';
import * as metrics from '../src/cluster/telemetry/metrics.ts';
import * as tracking from '../src/cluster/telemetry/mlflow/track-run.ts';
import * as autoRecipe from '../src/operations/auto-recipe/choose-recipe.ts';
import { launch } from '../src/operations/launch.ts';
import type { LaunchFlags } from '../src/operations/resolve-launch.ts';
import { train } from '../src/operations/train.ts';
import { queryIndex } from '../src/operations/use-index.ts';

const TWO_GPUS = listing(['GPU-a', 'GPU-b']);
const DEAD_DRIVER = 'echo "Failed to initialize NVML: Driver/library version mismatch"; exit 18';
const ONE_DEAD_GPU = `case "$*" in *--id=0) ${listing(['GPU-a'])};; *--id=2) echo No devices were found; exit 6;;
  *) echo Unable to determine the device handle; exit 255;; esac`;

let root = '';
let setDriver: (script: string) => void;
/** The options of each start of workers. */
let started: workerProcesses.WorkerProcessesOptions[];
const at = (...names: string[]) => join(root, ...names);
const runJson = (run: string) => JSON.parse(readFileSync(at(run, 'run.json'), 'utf8')) as object;

const recipeText = (more = '') => `name: tiny
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: pair-circle, gamma: 32, margin: 0.25 }]
data: { source: ${at('photos')} }
batch: { global: 16 }
optimizer: { kind: sgd, learningRate: 0.01 }
precision: fp32
epochs: 9
${more}`;

beforeEach(async () => {
  const [folder, smi] = [await temporaryFolder(), fakeNvidiaSmi('')];
  [root, started] = [folder.path, []];
  setDriver = (script) => writeFileSync(join(smi.path, 'nvidia-smi'), `#!/bin/sh\n${script}\n`);
  setDriver(TWO_GPUS);
  // The named TensorFlow keeps a run from downloading the build for GPUs.
  vi.stubEnv('CIRCLET_TENSORFLOW_DIR', locateRuntime(undefined, { forCpu: true }).directory);
  vi.stubEnv('PATH', smi.path).stubEnv('CUDA_VISIBLE_DEVICES', undefined);
  vi.spyOn(workerProcesses, 'startWorkers').mockImplementation((options) => {
    started.push(options);
    return { started: [], restart: vi.fn(), ended: () => Promise.resolve(), kill: vi.fn(), placeOf: vi.fn() };
  });
  for (let item = 0; item < 48; item++) {
    mkdirSync(at('photos', `c${item >> 2}`), { recursive: true });
    writeFileSync(at('photos', `c${item >> 2}`, `${item}.pgm`), `P5\n1 1\n255\n${String.fromCharCode(65 + item)}`);
  }
  writeFileSync(at('tiny.yaml'), recipeText());
  return async () => {
    vi.unstubAllEnvs().restoreAllMocks();
    smi[Symbol.dispose]();
    await folder[Symbol.asyncDispose]();
  };
});

async function withDefaults(name: string, flags: object, args: string[] = []) {
  const command = await loadCommand(name);
  return { ...parseOptions<object>(parserOf(name, command), command, args), ...flags } as never;
}

/** Starts a command, which runs until it is disposed of. `said` has the texts of its log. */
function start(flags: Partial<LaunchFlags>, command: 'launch' | 'serve' | 'train' = 'launch') {
  const [stop, said] = [new AbortController(), [] as string[]];
  const emit = (_event: string, { text = '' }: { text?: string }) => void said.push(text);
  const caller = { signal: stop.signal, handlesSignals: false, emit };
  const ended = withDefaults(command === 'train' ? command : 'launch', {
    runs: at('runs'),
    runDir: at('run'),
    ...flags,
  }).then((all) => (command === 'train' ? train(all, caller) : launch(all, command, caller)));
  let hasEnded = false;
  const settled = ended.catch((error: unknown) => error).finally(() => (hasEnded = true));
  const until = async (isTrue: () => boolean) => {
    // A wait that outlived its test would advance the fake timers of later ones.
    await vi.waitUntil(() => hasEnded || isTrue(), { timeout: 120_000, interval: 10 });
    if (hasEnded) await ended;
    expect(isTrue(), said.join('\n')).toBe(true);
  };
  return {
    said,
    ended,
    until,
    [Symbol.asyncDispose]: async () => {
      stop.abort('over');
      await settled;
    },
  };
}

/** Writes a stopped run with checkpoints of the steps 10 and 20. */
async function stoppedRun(facts: object, more = '', recipe = formatRecipe(parseRecipe(recipeText(more)))) {
  for (const step of [10, 20]) {
    const state = { step, epoch: 1, recipe, sampler: { step }, random: {}, metadata: {} };
    await writeCheckpoint(at('parent/checkpoints'), { ...state, model: new Map(), optimizer: new Map() });
  }
  writeFileSync(at('parent/recipe.yaml'), recipe);
  writeFileSync(at('parent/run.json'), JSON.stringify(facts));
}

it.each([
  ['paper/table4-market-r50-circle', 'hf://timm/resnet50.tv_in1k'],
  ['paper/table5-cub-circle', '--pretrained=bn_inception'],
])('refuses %s without its weights, and names the flag for random ones', async (recipe, weights) => {
  vi.stubEnv('HF_HUB_OFFLINE', '1').stubEnv('HF_HUB_CACHE', at('hub'));
  const flags = { recipe, data: at('photos'), batchSize: 20, precision: 'fp32', set: ['data.sampler.K=4'] };
  await expect(start(flags).ended).rejects.toThrow(failure({}, weights, '--set=model.initialWeights=null'));
  await expect(start({ ...flags, check: true }).ended).rejects.toThrow(failure({}, weights));
  await using job = start({ ...flags, set: [...flags.set, 'model.initialWeights=null'] });
  await job.until(() => started.length > 0);
  expect(readFileSync(at('run/recipe.yaml'), 'utf8')).toContain('pretrainedOn: null');
});

it('continues a run of a built-in recipe from the weights that it began with, without the Hub', async () => {
  vi.stubEnv('HF_HUB_OFFLINE', '1').stubEnv('HF_HUB_CACHE', at('hub'));
  const earlier = { 'model.initialWeights': null, 'data.source': at('photos') };
  await stoppedRun({}, '', formatRecipe(applyOverrides(parseRecipe(presetText('reid-r50')), earlier)));
  await using job = start({ recipe: 'reid-r50', data: at('photos'), resume: at('parent'), precision: 'fp32' });
  await job.until(() => started.length > 0);
  expect(readFileSync(at('run/recipe.yaml'), 'utf8')).toMatch(/initialWeights: null\s+pretrainedOn: ImageNet/);
});

it('writes the token that its invitation names', async () => {
  await using job = start(
    { recipe: at('tiny.yaml'), workers: 1, bind: 'tcp://127.0.0.1:*', tokenFile: at('join.token') },
    'serve',
  );
  await job.until(() => job.said.some((text) => text.includes('--coordinator=')));
  expect(job.said.join('\n')).toContain(`--token-file=${at('join.token')}`);
  expect(readFileSync(at('join.token'), 'utf8').trim()).not.toBe('');
});

it('opens the dashboard under a proxy’s name, and shows its photos there only with the token', async () => {
  await using job = start({ recipe: at('tiny.yaml') });
  await job.until(() => started.length > 0);
  const [origin] = /http:\/\/[\d.]+:\d+/.exec(job.said.join('\n')) ?? [];
  const ask = async (path: string, headers = {}) => {
    const answer = await request(`${origin}${path}`, { headers: { host: 'notebooks.example', ...headers } });
    await answer.body.dump();
    return answer;
  };
  expect((await ask('/')).statusCode).toBe(200);
  const refusal = await ask('/gallery.jpg');
  expect(refusal.statusCode).toBe(401);
  const token = readFileSync(decodeURIComponent(String(refusal.headers['token-file'])), 'utf8').trim();
  // No validation has made a gallery yet.
  expect((await ask('/gallery.jpg', { authorization: `Bearer ${token}` })).statusCode).toBe(404);
});

it('remembers the workers that a resume has no GPUs for, and the run from which it is forked', async () => {
  await stoppedRun({ workers: 4 });
  const [trackRun, watch] = [vi.spyOn(tracking, 'trackRun'), vi.spyOn(stepTime, 'watchStepTime')];
  const created = vi.spyOn(metrics, 'coordinatorMetrics');
  await using job = start({ resume: at('parent/checkpoints/step-000010') });
  await job.until(() => started.length > 0);
  const origin = { forkedFrom: at('parent'), forkedAtStep: 10 };
  expect.soft(runJson('run')).toMatchObject({ workers: 2, wantedWorkers: 4, ...origin });

  const [tracked] = trackRun.mock.calls[0]!;
  expect.soft(tracked).toMatchObject({ lineage: origin, codeHash: naming(/\w/) });
  tracked.onFork?.({ forkedFrom: 'other', forkedAtStep: 3 });
  expect.soft(runJson('run')).toMatchObject({ forkedFrom: 'other', forkedAtStep: 3 });

  watch.mock.calls[0]![0].onBacklog(0.5);
  const { registry } = created.mock.results[0]!.value as metrics.CoordinatorMetrics;
  expect.soft(await registry.metrics()).toMatch(/^circlet_link_backlog_ratio\S* 0.5$/m);
});

it('names a parent in S3 by its URL, and knows from the bucket that it has a later step', async () => {
  await stoppedRun({ workers: 2 });
  const resumedBucket = { url: 's3://runs/parent', hasLaterStep: true };
  vi.spyOn(downloads, 'withLocalRuns').mockImplementation((flags) => Promise.resolve({ ...flags, resumedBucket }));
  await using job = start({ resume: at('parent') });
  await job.until(() => started.length > 0);
  expect(runJson('run')).toMatchObject({ forkedFrom: resumedBucket.url });
});

it('keeps fewer workers than GPUs and says so, and reads what an earlier job has remembered', async () => {
  const remembered = { forkedFrom: 'grandparent', forkedAtStep: 5 };
  await stoppedRun({ workers: 1, ...remembered });
  await using job = start({ resume: at('parent/checkpoints/latest') });
  await job.until(() => started.length > 0);
  expect.soft(job.said).toContainEqual(naming('--workers=2'));
  expect.soft(runJson('run')).toMatchObject({ workers: 1, resumedFrom: naming('step-000020'), ...remembered });
  writeFileSync(at('parent/run.json'), JSON.stringify({ workers: 1, wantedWorkers: 2 }));
  expect.soft(resumePoint(at('parent'), root).wantedWorkers).toBe(2);
});

it('gives a new run the common sample, and says how it differs from the run whose recipe it takes', async () => {
  await stoppedRun({}, 'seed: 2\nvalidation: { maxImages: { test: 12 } }\npluginsHash: 0123456789abcdef');
  await using job = start({ recipe: at('parent/recipe.yaml') });
  await job.until(() => started.length > 0);
  expect.soft(readFileSync(at('run/recipe.yaml'), 'utf8')).toContain('sampleSeed: 1');
  expect.soft(job.said).toContainEqual(naming('validation.sampleSeed=2'));
  expect.soft(job.said).toContainEqual(naming('pluginsHash'));
});

it.each([
  ['a new run that stops early', 'recipe', 'earlyStop: { patience: 1 }', true],
  ['a new run that only watches', 'recipe', 'bestCheckpoint: true', false],
  ['a stored run', 'resume', 'earlyStop: { patience: 1 }', false],
])('decides whether %s holds out validation images', async (_what, flag, keys, holdsOut) => {
  await stoppedRun({}, `validation: { everySteps: 2, ${keys} }`);
  await using job = start({ [flag]: at(flag === 'recipe' ? 'parent/recipe.yaml' : 'parent') });
  await job.until(() => started.length > 0);
  expect(readFileSync(at('run/recipe.yaml'), 'utf8').includes('classEvery: auto')).toBe(holdsOut);
});

it("keeps the devices of a run's earlier jobs", async () => {
  const flags = { emulatedBf16: false, tf32: false };
  const devices = [
    { rank: 0, host: 'a', device: 'cpu', gpu: null, precision: 'bf16', decoders: 1, numaNode: null, ...flags },
  ];
  await stoppedRun({ circlet: '1', node: 'v20', startedAt: '', workers: 1, devices });
  await using job = start({ resume: at('parent') });
  await job.until(() => started.length > 0);
  expect(runJson('run')).toMatchObject({ devices });
});

it('counts the steps in a check', async () => {
  using stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  using _stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await start({ recipe: at('tiny.yaml'), set: ['batch.global=4', 'data.sampler=shuffled'], workers: 1, check: true })
    .ended;
  const [, steps, perEpoch] = /(\d+) steps, (\d+) per epoch/.exec(stderr.mock.calls.join()) ?? [];
  expect(Number(steps) / Number(perEpoch)).toBe(9);
});

it.each(['disk', 'bucket'])('keeps a chosen candidate on a %s, when more training replaces the model', async (kind) => {
  await stoppedRun({});
  vi.stubEnv('XDG_CACHE_HOME', at('cache'));
  if (kind === 'bucket') refuseCall('appendFileSync', 'EPERM', at('parent/.probe'));
  writeFileSync(at('parent/report.json'), JSON.stringify({ steps: 20, candidates: [] }));
  writeFileSync(at('parent/model.safetensors'), 'chosen');
  const router = vi.spyOn(routing, 'messageRouter');
  await using job = start({ resume: at('parent'), runDir: at('parent') });
  await job.until(() => started.length > 0);
  for (const weights of ['last', 'best']) {
    await router.mock.calls[0]![0].files.answer({ operation: 'replaceModel' });
    writeFileSync(join(readStatus(at('parent'))!.folder, 'model.safetensors'), weights);
  }
  await job[Symbol.asyncDispose]();
  const kept = at('parent/chosen/step-000020');
  expect(readFileSync(join(kept, 'model.safetensors'), 'utf8')).toBe('chosen');
  expect(readFileSync(join(kept, 'recipe.yaml'), 'utf8')).toContain('name: tiny');
  expect(job.said).toContainEqual(naming(` ${kept}`));
});

it('says how many queries a score leaves out, in the status, the metrics and the dashboard, also after a resume', async () => {
  await stoppedRun({});
  const router = vi.spyOn(routing, 'messageRouter');
  const flags = { resume: at('parent'), runDir: at('parent') };
  const job = start(flags);
  await job.until(() => started.length > 0);
  const { observer, live, metrics: served } = router.mock.calls[0]![0];
  const scores = [{ name: 'recallAt1', value: 0.5, margin: 0 }];
  const conventions = ['leftOut: 3 of the 9 queries have no match, and are not scored'];
  const body = { step: 20, what: 'unseen', scores, conventions, numImages: 6, numClasses: 3 };
  observer.message({ kind: 'evaluation', body });
  live.message('a', { kind: 'evaluation', body });
  served.evaluation(body);
  const shownBy = ({ feed }: dashboard.LiveRun): unknown => {
    const told: string[] = [];
    feed.subscribe((json) => told.push(json))[Symbol.dispose]();
    return JSON.parse(told[0]!);
  };
  expect(shownBy(live)).toMatchObject({ state: { leftOutQueries: 3 } });
  expect(await served.registry.metrics()).toMatch(/^circlet_validation_left_out_queries\S* 3$/m);
  await job[Symbol.asyncDispose]();
  const summary = summarize({ run: at('parent'), facts: readRunFacts(at('parent')) });
  expect(formatStatus(summary, styleFor({}, {}))).toContain('queries left out: 3');
  await using resumed = start(flags);
  await resumed.until(() => started.length > 1);
  expect(shownBy(router.mock.calls[1]![0].live)).toMatchObject({ state: { leftOutQueries: 3 } });
});

it('does not replace a chosen candidate that it cannot keep', async () => {
  await stoppedRun({});
  writeFileSync(at('parent/report.json'), JSON.stringify({ steps: 20, candidates: [] }));
  writeFileSync(at('parent/model.safetensors'), 'chosen');
  writeFileSync(at('parent/chosen'), 'in the way');
  const router = vi.spyOn(routing, 'messageRouter');
  await using job = start({ resume: at('parent'), runDir: at('parent') });
  await job.until(() => started.length > 0);
  const folder = runFolderClient(at('parent'), router.mock.calls[0]![0].files.answer);
  const save = () => folder.saveFile('model.safetensors', (path) => Promise.resolve(writeFileSync(path, 'last')));
  await expect(save()).rejects.toThrow(failure('CIRCLET_CHECKPOINT_WRITE', at('parent/chosen')));
  rmSync(at('parent/chosen'));
  await save();
  expect(readFileSync(at('parent/chosen/step-000020/model.safetensors'), 'utf8')).toBe('chosen');
});

it('keeps a teacher that its own run prunes, and resumes with it unless another is named', async () => {
  await stoppedRun({});
  await writeSafetensors(at('parent/model.safetensors'), new Map(), { step: '5' });
  const state = { step: 3, epoch: 1, sampler: {}, random: {}, metadata: {}, model: new Map(), optimizer: new Map() };
  const router = vi.spyOn(routing, 'messageRouter');
  const teacherOf = async (flags: Partial<LaunchFlags>, run: string) => {
    const numStarts = started.length;
    await using job = start({ ...flags, runDir: at(run) });
    await job.until(() => started.length > numStarts);
    await writeCheckpoint(at(run, 'checkpoints'), { ...state, recipe: readFileSync(at(run, 'recipe.yaml'), 'utf8') });
    const { data } = await router.mock.lastCall![0].files.answer({ operation: 'teacher', name: 'state.json' });
    return Buffer.from(data ?? []).toString();
  };
  const stateAt = (step: number) => readFileSync(at(`parent/checkpoints/step-0000${step}/state.json`), 'utf8');
  const [first, other] = [stateAt(20), stateAt(10)];
  const command = { recipe: at('tiny.yaml'), teacher: at('parent'), nodes: 1, nodeRank: 0 };
  expect(await teacherOf(command, 'one')).toBe(first);
  rmSync(at('parent/checkpoints/step-000020'), { recursive: true });
  writeFileSync(at('parent/checkpoints/latest'), 'step-000010\n');
  expect(await teacherOf(command, 'one')).toBe(first);
  expect(await teacherOf({ resume: at('one') }, 'two')).toBe(first);
  expect(await teacherOf({ resume: at('two'), teacher: at('parent') }, 'three')).toBe(other);
});

it('opens no file for the name of a built-in recipe', async () => {
  const before = process.cwd();
  process.chdir(root);
  onTestFinished(() => process.chdir(before));
  writeFileSync('retrieval', 'a log');
  await using job = start({ recipe: 'tiny.yaml' });
  await job.until(() => started.length > 0);
  await expect(start({ recipe: './retrieval', check: true }).ended).rejects.toThrow(failure('CIRCLET_RECIPE_INVALID'));
});

it('gives up on a folder that stays away, but only when nothing is left to do but save the model', async () => {
  const [lockRun, liveRun] = [vi.spyOn(locks, 'lockRun'), vi.spyOn(dashboard, 'liveRun')];
  await using job = start({ recipe: at('tiny.yaml') });
  await job.until(() => started.length > 0);
  const goneMs = vi.spyOn((await lockRun.mock.results[0]!.value) as locks.RunLock, 'goneMs');
  const workers = vi.spyOn(liveRun.mock.results[0]!.value as dashboard.LiveRun, 'workers');
  const pretend = (minutes: number, phase: string) => {
    goneMs.mockClear().mockReturnValue(60_000 * minutes);
    workers.mockReturnValue([{ phase }] as never);
    return job.until(() => goneMs.mock.calls.length > 1);
  };
  await pretend(60, 'gradients');
  await pretend(14, MODEL_WAIT_PHASE);
  await expect(pretend(15, MODEL_WAIT_PHASE)).rejects.toThrow(failure('CIRCLET_COORDINATOR_NODE_FAULT', at('run')));
});

it('answers /metrics and a stop while its folder stalls, blames no worker meanwhile, and loses no line', async () => {
  const router = vi.spyOn(routing, 'messageRouter');
  const job = start({ recipe: at('tiny.yaml') });
  await job.until(() => started.length > 0);
  const { timeMs, failover, membership } = router.mock.calls[0]![0] as unknown as Job;
  writeFileSync(at('run/result'), '');
  const { promise: stall, resolve: resume } = Promise.withResolvers<void>();
  const blocking = vi.fn();
  const guard = guardFolder(at('run'), {
    // The state of a coordinator waits for its events.
    confirmMayWrite: (path) => (/(jsonl|log)$/.test(path) ? stall : Promise.resolve()),
    assertMayWrite: blocking,
  });
  const body = { circletVersion: CIRCLET_VERSION, host: 'a', pid: 1, slot: -1, instance: 'a' };
  membership.dispatch({ kind: 'message', id: 'a', nowMs: timeMs(), message: { kind: 'join', body } });
  await job.until(() => failover.heldMs() > 2_000);
  const pausedMs = timeMs();
  const [origin] = /http:\/\/[\d.]+:\d+/.exec(job.said.join('\n')) ?? [];
  expect(await (await request(`${origin}/metrics`)).body.text()).toContain('circlet_');
  const disposed = job[Symbol.asyncDispose]();
  expect([job.said.at(-1), timeMs()]).toEqual([naming('Stopping'), pausedMs]);
  expect(blocking).not.toHaveBeenCalled();
  guard[Symbol.dispose]();
  resume();
  await disposed;
  expect(readFileSync(at('run/coordinator.log'), 'utf8')).toContain(job.said.at(-1));
  expect(JSON.parse(readFileSync(at('run/status.json'), 'utf8'))).toMatchObject({ phase: 'stopped' });
});

it.each(['runDir', 'runs'])('works in the cache if %s cannot append, until the bucket has all', async (flag) => {
  vi.stubEnv('XDG_CACHE_HOME', at('cache'));
  mkdirSync(at('bucket'));
  refuseCall('appendFileSync', 'EPERM', at('bucket'));
  const router = vi.spyOn(routing, 'messageRouter');
  const job = start({ recipe: at('tiny.yaml'), runDir: undefined, trace: true, [flag]: at('bucket') });
  await job.until(() => started.length > 0);
  const run = flag === 'runs' ? at('bucket', readdirSync(at('bucket')).join()) : at('bucket');
  const { folder } = readStatus(run)!;
  expect([folder, readRunFacts(run)]).toMatchObject([
    naming(at('cache')),
    { copyOf: undefined, lock: { isOfStatus: true } },
  ]);
  writeFileSync(join(folder, 'model.safetensors'), 'weights');
  vi.spyOn(router.mock.calls[0]![0].timeline!, 'write').mockReturnValue(join(folder, 'trace.json'));
  await job[Symbol.asyncDispose]();
  for (const name of ['trace.json', 'model.safetensors'])
    expect(job.said).toContainEqual(naming(` ${join(run, name)}`));
  expect(readFileSync(join(run, 'coordinator.log'), 'utf8')).toContain(job.said.at(-1));
  expect([existsSync(join(run, 'model.safetensors')), existsSync(folder)]).toEqual([true, false]);
});

it('takes the files of a resumed run whose files are links', async () => {
  await stoppedRun({});
  mkdirSync(at('parent/pretrained'));
  writeFileSync(at('parent/blob'), 'weights');
  symlinkSync('../blob', at('parent/pretrained/model.safetensors'));
  await using job = start({ resume: at('parent') });
  await job.until(() => started.length > 0);
  expect(readFileSync(at('run/pretrained/model.safetensors'), 'utf8')).toBe('weights');
});

it('refuses micro-batches of one image before it starts a worker', async () => {
  await using job = start({ recipe: at('tiny.yaml'), set: ['batch.global=2', 'data.sampler=shuffled'] });
  await expect(job.until(() => started.length > 0)).rejects.toThrow(usageError('single image'));
});

it('warns of a --bind whose name means the loopback, and gives its workers time to reconnect', async () => {
  const lookup = vi.spyOn(dns, 'lookup').mockResolvedValue([{ address: '127.0.0.1', family: 4 }] as never);
  syncBuiltinESMExports();
  onTestFinished(() => {
    lookup.mockRestore();
    syncBuiltinESMExports();
  });
  await using job = start({ recipe: at('tiny.yaml'), bind: 'tcp://own-name.test:*' });
  await job.until(() => started.length > 0);
  expect.soft(job.said).toContainEqual(naming('own-name.test', 'loopback', '127.0.0.1'));
  expect.soft(readState(at('run'), CIRCLET_VERSION).state.membership.settings.reconnectMs).toBeGreaterThan(1_000);
});

/** Starts a job of two tasks. The driver of the second is dead. */
async function withDeadDriver(flags: Partial<LaunchFlags>, visible?: string) {
  const job = { recipe: at('tiny.yaml'), nodes: 2, rendezvous: `127.0.0.1:${await freePort()}`, ...flags };
  const leader = start({ ...job, nodeRank: 0 });
  await leader.until(() => leader.said.some((text) => text.includes('waits for the others')));
  setDriver(DEAD_DRIVER);
  vi.stubEnv('CUDA_VISIBLE_DEVICES', visible);
  const follower = start({ ...job, nodeRank: 1 });
  return {
    leader,
    follower,
    [Symbol.asyncDispose]: async () =>
      void (await Promise.all([leader, follower].map((task) => task[Symbol.asyncDispose]()))),
  };
}

it('counts a task with a dead driver as missing, and gives its GPUs workers once they answer', async () => {
  const taskGroup = vi.spyOn(taskGroups, 'taskGroup');
  const inJob = vi.spyOn(tracking, 'trackRun').mockImplementation(() => {
    setDriver(listing(['GPU-c', 'GPU-d', 'GPU-e']));
    return null;
  });
  await using tasks = await withDeadDriver({});
  await tasks.leader.until(() => inJob.mock.calls.length > 0 && started.length > 2);
  expect.soft(started.at(-1)).toMatchObject({ numWorkers: 3, gpus: ['0', '1', '2'] });
  expect.soft(tasks.leader.said).toContainEqual(naming('task 1', 'cannot be counted'));
  expect.soft(tasks.follower.said).toContainEqual(naming('waits for its GPUs'));
  const { settings } = readState(at('run'), CIRCLET_VERSION).state.membership;
  expect.soft(settings).toMatchObject({ numWorkers: 2, absentWorkers: { length: 1 } });
  expect.soft(settings.maxWorkers).toBeGreaterThanOrEqual(5);
  // The leader can ask its own driver again too.
  expect
    .soft(await taskGroup.mock.calls[0]![1].offerAgain?.())
    .toMatchObject({ rank: 0, gpus: { length: 3 }, machine: machineId() });
});

it("plans with the GPUs that a dead driver's task was given by name", async () => {
  await using tasks = await withDeadDriver({}, '0,1');
  await tasks.leader.until(() => started.length > 0);
  expect(runJson('run')).toMatchObject({ workers: 4 });
});

it('blames the node if the other tasks have fewer GPUs than --min-workers', async () => {
  await using tasks = await withDeadDriver({ minWorkers: 3 });
  await expect(tasks.leader.until(() => started.length > 0)).rejects.toMatchObject({
    code: 'CIRCLET_COORDINATOR_NODE_FAULT',
  });
});

it('lets train count a dead GPU, when it chooses a recipe and when it is restarted', async () => {
  setDriver(ONE_DEAD_GPU);
  const chosen = new Error('chosen');
  const chooseRecipe = vi.spyOn(autoRecipe, 'chooseRecipe').mockImplementation(() => {
    throw chosen;
  });
  await expect(start({ data: at('photos'), check: true }, 'train').ended).rejects.toBe(chosen);
  expect.soft(chooseRecipe.mock.calls[0]![0]).toMatchObject({ numGpus: 2 });

  await stoppedRun({ workers: 2, chosenWith: '' });
  await using job = start({ data: at('photos'), runDir: at('parent'), nodes: 1, nodeRank: 0 }, 'train');
  await job.until(() => started.length > 0);
  expect.soft(started[0]).toMatchObject({ numWorkers: 2 });
});

it('gives each command the patience with unreadable images that the manual lists', async () => {
  const data = at('photos');
  using _stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  // The missing detector would end a command that sets its patience too late.
  const preparing = async () =>
    await prepare(
      await withDefaults('prepare', { faces: true, detector: at('none.onnx') }, [
        `--data=${data}`,
        `--out=${at('set')}`,
      ]),
    );
  expect.soft(await readPolicyOf(preparing)).toEqual({ patience: Infinity });
  expect
    .soft(await readPolicyOf(() => start({ data, check: true }, 'train').ended))
    .toEqual({ patience: 1, limit: Infinity });
  const identifying = () => queryIndex([data], { index: at('index') } as never, { onLine: vi.fn() } as never, vi.fn());
  expect.soft(await readPolicyOf(identifying)).toMatchObject({ patience: 5 });
});
