// Prints the test files that a CI run leaves out. The groups below do not fit into one run together, so each run takes one of them,
// beside all tests that are in no group. The number of commits decides whose turn it is.
// usage: node turns.mjs [GROUP|all], in the workspace
import { execFileSync } from 'node:child_process';

/** Each group takes at most five minutes on two cores. The entries are Git's patterns for paths. */
const GROUPS = {
  schedulers: [
    'test/cluster/slurm.*',
    'test/cluster/node-faults.*',
    'test/cluster/train.*',
    'test/cluster/kubernetes.*',
  ],
  endurance: [
    'test/cluster/preemption.*',
    'tools/campaign/test/*.long.*',
    '*growth.long.*',
    'packages/data/test/emoji.long.*',
  ],
  install: [
    'test/package/install.*',
    'packages/loss/test/packaging.*',
    '*/real-hub.long.*',
    'test/weights/pretrained-vit.*',
  ],
  windows: ['test/systems/wine.*'],
  applications: ['test/systems/packed.*', 'test/systems/forced.*'],
  exporters: ['test/onnx/models.long.*'],
  paper: ['test/e2e/paper-recipes.long.*'],
  guides: ['test/docs/commands.long.*', 'test/plugins/commands.long.*', 'tools/bench/test/market/compare.long.*'],
  'gpu-memory': ['tools/null-gpu/test/memory.*', 'tools/null-gpu/test/doctor.*', '*/gpu-trial.long.*'],
  'gpu-fusion': [
    'tools/null-gpu/test/fusion.*',
    'tools/null-gpu/test/layout.*',
    'packages/training/test/gpu/fusion.long.*',
  ],
};

const git = (...args) => execFileSync('git', args, { encoding: 'utf8' }).trim();
const names = Object.keys(GROUPS);
const turn = process.argv[2] ?? names[Number(git('rev-list', '--count', 'HEAD')) % names.length];
if (turn !== 'all' && !names.includes(turn)) {
  console.error(`There is no group "${turn}". Name one of ${names.join(', ')}, or all.`);
  process.exit(2);
}

console.error(`--- turn: ${turn}`);
for (const name of names) {
  for (const pattern of GROUPS[name]) {
    const files = git('ls-files', `${pattern}test.ts`);
    if (files === '') throw new Error(`No test file matches ${pattern}. Correct the group "${name}" in .ci/turns.mjs.`);
    if (turn !== 'all' && turn !== name) console.log(files);
  }
}
