import nx from '@nx/eslint-plugin';
import tseslint from 'typescript-eslint';
import { acrossRealms, nodeChildren } from './tools/eslint/built-in-rules.mjs';
import { monotonicClock } from './tools/eslint/clock-rule.mjs';
import { folderOrder, noCycle } from './tools/eslint/import-rules.mjs';
import generateProtobuf from './tools/nx-plugin/generate-protobuf.mjs';

// The type-aware rules need the generated declarations, and ESLint can run without Nx.
generateProtobuf();

/** The arrows of docs/contribute/architecture.md ("Layers"): what a package may import from the workspace, by package tag. All but `loss` may import `common` and `plugins`. */
const mayImport = {
  common: [],
  plugins: [],
  loss: [],
  ops: [],
  pixels: [],
  dashboard: [],
  report: [],
  security: [],
  protocol: [],
  recipe: ['backbone', 'loss'],
  evaluation: [],
  prediction: ['collective'],
  checkpoint: [],
  storage: [],
  'api-page': [],
  embedder: ['pixels', 'api-page'],
  data: ['storage', 'pixels'],
  index: ['data'],
  ledger: ['protocol', 'recipe'],
  collective: ['protocol', 'security'],
  onnx: ['ops', 'checkpoint'],
  backbone: ['ops', 'onnx'],
  tensorflow: ['ops'],
  training: ['recipe', 'tensorflow', 'ops', 'backbone', 'loss', 'collective', 'data', 'checkpoint', 'weights'],
  weights: ['checkpoint', 'backbone', 'onnx', 'data'],
  inference: [
    'dashboard',
    'api-page',
    'checkpoint',
    'storage',
    'security',
    'recipe',
    'data',
    'evaluation',
    'index',
    'loss',
    'tensorflow',
    'training',
    'weights',
  ],
  diagnostics: ['protocol', 'recipe', 'security', 'ledger', 'tensorflow'],
  worker: [
    'protocol',
    'recipe',
    'prediction',
    'security',
    'collective',
    'data',
    'evaluation',
    'loss',
    'tensorflow',
    'training',
    'inference',
    'checkpoint',
  ],
  // The coordinator starts on machines without TensorFlow: it takes ./network of training, ./hardware of tensorflow and ./tasks of worker.
  coordinator: [
    'worker',
    'collective',
    'protocol',
    'recipe',
    'prediction',
    'security',
    'dashboard',
    'report',
    'data',
    'tensorflow',
    'training',
    'weights',
    'embedder',
    'index',
    'checkpoint',
    'ledger',
    'diagnostics',
    'storage',
  ],
  circlet: ['coordinator', 'worker', 'recipe', 'backbone', 'loss', 'embedder', 'data', 'index', 'ops', 'training'],
};

/** The folders and files of apps/coordinator/src, from top to bottom. Each may import only those below it, types included. */
const coordinatorFolders = [
  ...['main', 'index', 'resolve-options', 'parsers', 'simulation'], // The entry points.
  'cli/commands', // One file for each command, with its flags and help.
  'cli', // The flag parser, shared flags, and the commands' own output.
  'operations', // The functions that both the commands and the library call.
  'operations/figures', // Plans and trains the runs of `circlet figures`.
  'operations/auto-recipe', // Chooses the recipe of `circlet train`.
  'operations/pretrained', // Fills a recipe from a pretrained model's configuration.
  'cluster/launchers', // Slurm, torchrun, MPI, Kubernetes and ssh.
  'cluster/job', // Runs one training job, and connects everything below.
  'cluster/status', // Tells from a run's files how its job is doing.
  'cluster/dashboard', // Serves the live dashboard.
  'cluster/report', // Builds the HTML report from a run folder.
  'cluster/failover', // The state from which another coordinator takes over.
  'cluster/health', // Detects hangs, stragglers and collapsed embeddings.
  'cluster/telemetry', // Prometheus metrics, TensorBoard, training curves and traces.
  'cluster/output', // Terminal text and JSON logs.
  'cluster/settings', // The effective recipe, the resume point and hardware defaults.
  'cluster/processes', // Starts and stops worker processes, and handles signals.
  'cluster/storage', // Mirrors runs to and from S3.
  'cluster/security', // Keys and join tokens.
  'cluster/run-folder', // The names of a run's files, and their readers and writers.
  'cluster/membership', // The pure state machine of elastic training.
  ...['caller', 'errors', 'error-codes'],
];

/** Returns the rule that holds each project's imports to `mayImport`, but for those that match `allow`. */
function moduleBoundaries(allow) {
  const depConstraints = Object.entries(mayImport).map(([name, allowed]) => ({
    sourceTag: `package:${name}`,
    onlyDependOnLibsWithTags: [name, ...allowed, ...(name === 'loss' ? [] : ['common', 'plugins'])].map(
      (a) => `package:${a}`,
    ),
  }));
  return ['error', { enforceBuildableLibDependency: false, allow, depConstraints }];
}

export default tseslint.config(
  { ignores: ['**/dist/**', '**/generated/**', '**/node_modules/**', '.nx/**', '.release/**', '**/runs/**'] },
  ...tseslint.configs.recommended,
  // A comma operator only packs several statements into one line.
  { rules: { 'no-sequences': ['error', { allowInParentheses: false }] } },
  {
    files: ['**/*.ts'],
    extends: [...tseslint.configs.recommendedTypeCheckedOnly],
    languageOptions: {
      parserOptions: {
        // One program for all Node code, so that shared types are worked out once. The browser packages have the DOM's types.
        project: ['./tsconfig.lint.json', './packages/*/{api-page,dashboard,embedder}/tsconfig.spec.json'],
        tsconfigRootDir: import.meta.dirname,
      },
    },
    rules: {
      '@typescript-eslint/no-floating-promises': 'error',
      // Disagrees with the compiler about generic tfjs calls.
      '@typescript-eslint/no-unnecessary-type-assertion': 'off',
      '@typescript-eslint/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
      // Our objects come from factories and close over their state: their methods do not use `this`.
      '@typescript-eslint/unbound-method': 'off',
      '@typescript-eslint/consistent-type-imports': ['error', { fixStyle: 'inline-type-imports' }],
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      '@typescript-eslint/restrict-template-expressions': ['error', { allowNumber: true, allowBoolean: true }],
    },
  },
  {
    files: ['{packages,packages/*,apps}/*/src/**/*.ts'],
    plugins: { '@nx': nx },
    rules: {
      '@nx/enforce-module-boundaries': moduleBoundaries([]),
      'no-console': 'error',
    },
  },
  {
    files: ['{packages,packages/*,apps}/*/src/**/*.ts'],
    ignores: ['packages/common/src/node-children.ts'],
    rules: { 'no-restricted-syntax': ['error', ...acrossRealms, ...nodeChildren] },
  },
  // A worker is always a program of its own, so it has only one realm.
  { files: ['apps/worker/src/**/*.ts'], rules: { 'no-restricted-syntax': ['error', ...nodeChildren] } },
  {
    // Nx forbids every import of an application. These two projects lie above the applications that they import.
    files: ['{apps/coordinator,packages/circlet}/src/**/*.ts'],
    rules: { '@nx/enforce-module-boundaries': moduleBoundaries(['^@circlet/(?:coordinator|worker)(?:/|$)']) },
  },
  {
    // These libraries run in users' programs, and warn as tfjs does.
    files: [
      'packages/{loss,backbone,data,collective,runtime/ops}/src/**/*.ts',
      'packages/common/src/unknown-options.ts',
    ],
    rules: { 'no-console': ['error', { allow: ['warn'] }] },
  },
  {
    files: ['{packages,packages/*,apps,tools}/*/src/**/*.ts'],
    plugins: {
      circlet: { rules: { 'no-cycle': noCycle, 'folder-order': folderOrder, 'monotonic-clock': monotonicClock } },
    },
    rules: { 'circlet/no-cycle': 'error' },
  },
  {
    files: ['{packages,packages/*,apps}/*/src/**/*.ts'],
    // The doctor's clock watch looks for the wall clock's jumps.
    ignores: ['packages/common/src/clocks.ts', 'packages/cluster/diagnostics/src/doctor/machine/clock-watch.ts'],
    rules: { 'circlet/monotonic-clock': 'error' },
  },
  { files: ['apps/coordinator/src/**/*.ts'], rules: { 'circlet/folder-order': ['error', coordinatorFolders] } },
  {
    // Apps parse process state once and pass options down; packages never look at it.
    files: ['{packages,packages/*}/*/src/**/*.ts'],
    ignores: ['**/main.ts', 'packages/cluster/diagnostics/src/chaos/inside.ts'],
    rules: {
      'no-restricted-properties': [
        'error',
        { object: 'process', property: 'argv', message: 'packages take options; apps read the command line' },
      ],
    },
  },
  {
    files: ['apps/coordinator/src/**/*.ts', 'packages/cluster/diagnostics/src/**/*.ts'],
    rules: {
      'no-restricted-imports': [
        'error',
        { name: '@circlet/tensorflow', message: 'The coordinator may import only @circlet/tensorflow/hardware.' },
      ],
    },
  },
  { files: ['**/*.js', '**/*.cjs', '**/*.mjs'], rules: { '@typescript-eslint/no-require-imports': 'off' } },
);
