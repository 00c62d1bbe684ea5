// The costliest test files are in groups that take turns. A CI run takes one group beside all other tests, and then as many more as fit.
// usage: node turns.mjs COMMAND, in the workspace
//
//     names               prints all groups
//     order [GROUP|all]   prints the groups that must run, and on a second line the others, the most recently changed first
//     without GROUP...    prints the test files of all other groups
//     alone GROUP         prints all test files that are not in this group
//     projects GROUP      prints the folders of its projects
//     ran GROUP...        records that these groups have had their turn on this machine
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';

/** Each group takes up to ten minutes on two cores. `tests` and the `code` that they cover are Git's patterns for paths. */
const GROUPS = {
  schedulers: {
    tests: ['test/cluster/slurm.*', 'test/cluster/node-faults.*', 'test/cluster/train.*'],
    code: ['apps/coordinator/src/cluster/launchers', 'tools/deploy/slurm', 'tools/nx-plugin/*.js'],
  },
  kubernetes: {
    tests: ['test/cluster/kubernetes.*'],
    code: ['apps/coordinator/src/cluster/launchers', 'tools/deploy/kubernetes', 'tools/deploy/prometheus'],
  },
  firewall: {
    tests: ['test/cluster/firewall.*'],
    code: ['apps/coordinator/src/cluster/launchers', 'apps/worker/src/control', 'packages/collective/src/zeromq'],
  },
  networks: {
    tests: ['test/cluster/changing-network.*'],
    code: ['apps/coordinator/src/cluster/launchers', 'apps/worker/src/control', 'packages/cluster/protocol/src'],
  },
  machines: {
    tests: ['test/e2e/large-machines.*', 'test/e2e/shares.long.*'],
    code: ['packages/collective/src', 'packages/runtime/tensorflow/src/compile', 'apps/worker/src/elastic'],
  },
  night: {
    tests: ['test/cluster/night.*', 'test/e2e/status.*', 'test/e2e/hosts.*'],
    code: [
      'apps/coordinator/src/cluster/launchers/ssh',
      'apps/coordinator/src/cluster/status',
      'tools/deploy/prometheus',
      'tools/nx-plugin/*.js',
    ],
  },
  absences: {
    tests: ['test/cluster/absent-hosts.*', 'test/e2e/elastic-head.*'],
    code: ['apps/coordinator/src/cluster/launchers', 'apps/coordinator/src/cluster/membership'],
  },
  endurance: {
    tests: [
      'test/cluster/preemption.*',
      'tools/campaign/test/*.long.*',
      '*growth.long.*',
      'packages/data/test/emoji.long.*',
    ],
    code: [
      'apps/coordinator/src/cluster/membership',
      'apps/worker/src/elastic',
      'packages/cluster/protocol',
      'tools/campaign',
    ],
  },
  disks: {
    tests: ['test/e2e/faults/failing-disk*', 'packages/data/test/disk-*.long.*', 'packages/data/test/large-sets.*'],
    code: ['packages/data/src', 'packages/training/src/loader', 'apps/worker/src/loop'],
  },
  waits: {
    tests: ['test/e2e/slow-runs.*', 'test/e2e/whole-run.*', 'test/e2e/telemetry/panels.*'],
    code: [
      'apps/coordinator/src/cluster/health',
      'apps/coordinator/src/cluster/telemetry',
      'apps/worker/src/telemetry',
      'tools/monitoring',
    ],
  },
  account: {
    tests: ['test/e2e/shared-account.*', 'test/e2e/debugging.*'],
    code: [
      'packages/common/src',
      'packages/runtime/tensorflow/src/xla-cache.ts',
      'apps/coordinator/src/cluster/processes',
    ],
  },
  resumes: {
    tests: ['test/e2e/lives/*.long.*', 'test/e2e/faults/frozen-host.*'],
    code: [
      'apps/coordinator/src/cluster/settings',
      'apps/worker/src/checkpoint',
      'apps/worker/src/loop',
      'packages/cluster/ledger/src',
      'packages/recipe/src',
    ],
  },
  install: {
    tests: ['test/package/install.*', '*/real-hub.long.*', 'test/weights/pretrained-vit.*'],
    code: [
      'package.json',
      'packages/circlet',
      'packages/cluster/storage/src/hub',
      'apps/coordinator/src/operations/pretrained',
    ],
  },
  libraries: {
    tests: ['test/package/libraries.*'],
    code: [
      ...['backbone', 'data', 'collective', 'circlet/scripts'].map((name) => `packages/${name}`),
      'examples/data-parallel.mjs',
      'nx.json',
    ],
  },
  windows: {
    tests: ['test/systems/wine.*'],
    code: ['packages/common/src/system', 'packages/runtime/tensorflow/src/install'],
  },
  applications: {
    tests: ['test/systems/packed.*', 'test/systems/forced.*'],
    code: ['packages/circlet', 'packages/common/src/system'],
  },
  exporters: {
    tests: ['test/onnx/models.long.*', 'test/weights/code-bases.long.*'],
    code: ['packages/runtime/onnx/src', 'packages/backbone/src/onnx', 'packages/runtime/weights/src'],
  },
  paper: { tests: ['test/e2e/paper-recipes.long.*'], code: ['packages/recipe/recipes', 'packages/loss/src'] },
  convergence: {
    tests: ['packages/loss/test/example.long.*', 'tools/bench/test/convergence.long.*'],
    code: ['packages/loss/src', 'packages/loss/examples', 'tools/bench/src/convergence', 'tools/bench/peers'],
  },
  diagnostics: {
    tests: ['ledger', 'doctor', 'doctor-hosts', 'faults/chaos', 'faults/native-crash', 'telemetry/figures'].map(
      (name) => `test/e2e/${name}.long.*`,
    ),
    code: ['packages/cluster/diagnostics/src', 'packages/cluster/ledger/src', 'apps/worker/src/probe'],
  },
  recipes: {
    tests: ['auto-sharded-head', 'what-trains', 'distillation', 'verification', 'held-out'].map(
      (name) => `test/e2e/${name}.long.*`,
    ),
    code: ['packages/recipe/src', 'packages/training/src/loader', 'apps/coordinator/src/cluster/settings'],
  },
  pages: {
    tests: [
      'apps/coordinator/test/*/browser*.long.*',
      ...['mlflow', 'page', 'report', 'tensorboard', 'trace'].map((name) => `test/e2e/telemetry/${name}.long.*`),
      'test/e2e/sweep.long.*',
      ...['packages/recognition/embedder/test/*.long.*', 'test/e2e/terminal.long.*'],
    ],
    code: ['packages/cluster/dashboard', 'packages/cluster/report', 'packages/recognition/embedder', '*mlflow*'],
  },
  utilities: {
    tests: [
      ...['durability', 'erasure', 'operate'].map((name) => `packages/recognition/index/test/${name}.long.*`),
      ...['packages/recognition/inference/test/*.long.*', 'apps/coordinator/test/pretrained/published.*'],
      ...['test/e2e/data-copies.*', 'tools/bench/test/scale/*.long.*', 'tools/bench/test/links/*.long.*'],
      ...['tf32', 'discovery', 'command'].map((name) => `tools/null-gpu/test/${name}.*`),
    ],
    code: [
      'packages/recognition/index/src',
      'packages/recognition/inference/src',
      'tools/bench/src',
      'tools/null-gpu/src',
    ],
  },
  guides: {
    tests: ['test/docs/commands.long.*', 'test/plugins/commands.long.*'],
    code: ['docs/train', 'docs/scale', 'docs/troubleshooting.md', 'examples', 'packages/runtime/plugins/src'],
  },
  'gpu-step': {
    tests: ['tools/null-gpu/test/training-step.*', 'tools/null-gpu/test/face-r100.*'],
    code: ['packages/training/src', 'packages/runtime/tensorflow/src', 'tools/null-gpu/src'],
  },
  'gpu-memory': {
    tests: ['tools/null-gpu/test/memory.*', 'tools/null-gpu/test/xla-fallback.*'],
    code: ['packages/runtime/tensorflow/src', 'tools/null-gpu/src'],
  },
  'gpu-trial': {
    tests: ['tools/null-gpu/test/doctor.*', '*/gpu-trial.long.*'],
    code: ['packages/runtime/tensorflow/src', 'packages/cluster/diagnostics/src/doctor', 'tools/null-gpu/src'],
  },
  'gpu-faults': {
    tests: ['tools/null-gpu/test/bad-gpus.*', 'tools/null-gpu/test/larger-share.*', 'tools/null-gpu/test/nccl*'],
    code: [
      'packages/runtime/tensorflow/src/hardware',
      'packages/runtime/tensorflow/src/nccl',
      'apps/coordinator/src/cluster/membership',
      'apps/worker/src/elastic',
    ],
  },
  'gpu-fusion': {
    tests: ['tools/null-gpu/test/fusion.*', 'tools/null-gpu/test/layout.*', 'packages/training/test/gpu/*.long.*'],
    code: ['packages/runtime/tensorflow/src/compile', 'packages/runtime/ops/src', 'tools/null-gpu/src'],
  },
  'gpu-numbers': {
    tests: ['test/e2e/posing-gpu/training.*', 'test/e2e/posing-gpu/recipe.*'],
    code: ['packages/training/src', 'packages/runtime/tensorflow/src', 'packages/cluster/diagnostics/src/doctor'],
  },
  'gpu-doctor': {
    tests: ['test/e2e/posing-gpu/faults.*'],
    code: ['apps/worker/src/probe', 'packages/runtime/tensorflow/src', 'packages/cluster/diagnostics/src/doctor'],
  },
  storage: {
    tests: ['test/storage/s3-*.long.*', 'test/storage/no-shared-disk.*', 'packages/recognition/index/test/postgres.*'],
    code: [
      'packages/cluster/storage/src',
      'packages/runtime/checkpoint/src',
      'packages/recognition/index/src',
      'apps/coordinator/src/cluster/storage',
    ],
  },
  mounts: {
    tests: ['test/storage/mounts.*'],
    code: [
      ...['mounted-buckets', 'background-writes'].map((name) => `packages/common/src/${name}.ts`),
      ...['run-folder', 'storage'].map((name) => `apps/coordinator/src/cluster/${name}`),
      'packages/cluster/storage/src/mounted-folder.ts',
    ],
  },
  recognition: {
    tests: [
      ...['api', 'copies', 'embed-search', 'evaluate-*', 'faces', 'recognise', 'same-or-not'].map(
        (name) => `test/e2e/inference/${name}.*`,
      ),
      ...['test/e2e/embedder.*', 'test/package/load-model.*'],
    ],
    code: ['packages/recognition/*/src/*'],
  },
  'fine-tuning': {
    tests: [
      ...['inference/train', 'feature-cache', 'photo-recipe'].map((name) => `test/e2e/${name}.*`),
      ...['mobilefacenet', 'onnx-backbone', 'saved-model'].map((name) => `test/weights/${name}.*`),
      ...['contracts', 'examples', 'layers-model', 'library', 'loss-state'].map((name) => `test/plugins/${name}.*`),
    ],
    code: [
      'apps/coordinator/src/operations/auto-recipe',
      'apps/worker/src/selection',
      'packages/runtime/weights/src',
      'packages/runtime/plugins/src',
    ],
  },
  numerics: {
    tests: [
      ...['vit', 'compression/*', 'engines', 'unlike-workers', 'recompute', 'keep-activations', 'estimate-memory'].map(
        (name) => `packages/training/test/${name}.long.*`,
      ),
      ...['test/precision/*', 'test/twin/twin.*', 'test/onnx/node-tests.*', 'packages/loss/test/browser.long.*'],
    ],
    code: ['training', 'backbone', 'loss', 'runtime/ops', 'runtime/tensorflow'].map((name) => `packages/${name}/src`),
  },
};

const NAMES = Object.keys(GROUPS);
const RECORD = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'circlet/turns.json');
const DAY_MS = 24 * 3600 * 1000;

const git = (...args) => execFileSync('git', args, { encoding: 'utf8' }).match(/.+/g) ?? [];
const lastRuns = () => (existsSync(RECORD) ? JSON.parse(readFileSync(RECORD, 'utf8')) : {});

function filesOf(name) {
  return GROUPS[name].tests.flatMap((pattern) => {
    const files = git('ls-files', `${pattern}test.ts`);
    if (files.length === 0)
      throw new Error(`No test file matches ${pattern}. Correct the group "${name}" in .ci/turns.mjs.`);
    return files;
  });
}

/** Returns the group that has waited longest. A new machine knows of no earlier run, so there each day takes the next group. */
function nextInRotation() {
  const first = Math.floor(Date.now() / DAY_MS) % NAMES.length;
  const ran = lastRuns();
  return [...NAMES.slice(first), ...NAMES.slice(0, first)].toSorted((a, b) => (ran[a] ?? 0) - (ran[b] ?? 0))[0];
}

function byLastChange(names) {
  const changed = (name) =>
    Number(git('log', '-1', '--format=%ct', '--', ...GROUPS[name].code, ...filesOf(name))[0] ?? 0);
  const times = new Map(names.map((name) => [name, changed(name)]));
  return names.toSorted((a, b) => times.get(b) - times.get(a));
}

const COMMANDS = {
  names: () => NAMES,
  order(turn = nextInRotation()) {
    const required = turn === 'all' ? NAMES : [turn];
    return [required, byLastChange(NAMES.filter((name) => !required.includes(name)))].map((names) => names.join(' '));
  },
  without: (...taken) => NAMES.filter((name) => !taken.includes(name)).flatMap(filesOf),
  alone(name) {
    const own = filesOf(name);
    return git('ls-files', '*.test.ts').filter((file) => !own.includes(file));
  },
  projects: (name) => [[...new Set(filesOf(name).map((file) => /^test|^.+?(?=\/test\/)/.exec(file)[0]))].join(',')],
  ran(...names) {
    mkdirSync(dirname(RECORD), { recursive: true });
    writeFileSync(
      RECORD,
      JSON.stringify({ ...lastRuns(), ...Object.fromEntries(names.map((name) => [name, Date.now()])) }),
    );
    return [];
  },
};

const [command, ...names] = process.argv.slice(2);
const unknown = names.find((name) => !NAMES.includes(name) && !(name === 'all' && command === 'order'));
if (unknown !== undefined) {
  console.error(`There is no group "${unknown}". Name one of ${NAMES.join(', ')}, or all.`);
  process.exit(2);
}
for (const line of COMMANDS[command](...names)) console.log(line);
