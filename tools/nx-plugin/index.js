// @ts-check
/**
 * Infers the targets that every Circlet project has from the files it has, so that no project can differ by accident:
 *
 * - a `proto` folder gives `generate`, which compiles it into generated/ before any other target reads the sources;
 * - `tsconfig.lib.json` gives `build`, which writes dist/. It also writes commonjs/dist/ if there is a `tsconfig.commonjs.json`, and
 *   runs `scripts/bundle.mjs` if there is one;
 * - `tsconfig.lib.json` also gives `typecheck`, which reads the sources and not the tests;
 * - `vitest.config.ts` gives `test`, and `test-long` if the project has files named `*.long.test.ts`;
 * - all of them give `lint`;
 * - each of the program's commands gives the coordinator a target of its name, with the built-in recipes as configurations;
 * - each folder of `tools/bench/src` with a `main.ts` gives the project `bench` a target of its name.
 *
 * Other targets that only one project has, such as `install`, are declared in that project's package.json.
 */
require('./check-node.js');
const { existsSync, readdirSync, readFileSync } = require('node:fs');
const { dirname, join, posix } = require('node:path');
const { executors } = require('./executors/executors.json');

const BENCH = 'tools/bench';
const RECIPES = 'packages/recipe/recipes';
const INSTALL_TENSORFLOW = { projects: ['tensorflow'], target: 'install' };
const LINT_SETTINGS = ['eslint.config.js', 'tsconfig.*.json', 'tools/eslint/*'];
/** Nx decides what is current. By its own record, tsc would not restore an output that was edited or removed. */
const NOT_INCREMENTAL = '--composite false --incremental false --tsBuildInfoFile null';
const GRACE_PERIOD_MS = 600_000;

/** Nx runs a command with cmd.exe on Windows, and with sh elsewhere. */
const NX_FLAGS = process.platform === 'win32' ? '%CIRCLET_NX_FLAGS%' : '$CIRCLET_NX_FLAGS';

/** @type {import('nx/src/project-graph/plugins').CreateNodesV2} */
const createNodes = [
  '{packages/*,packages/cluster/*,packages/recognition/*,packages/runtime/*,apps/*,tools/*,test}/package.json',
  (files, _options, { workspaceRoot }) =>
    files.map((file) => {
      const root = dirname(file);
      const projectType = root.startsWith('apps/') ? 'application' : 'library';
      return [file, { projects: { [root]: { projectType, targets: targetsOf(root, workspaceRoot) } } }];
    }),
];

/**
 * @param {string} root project folder, relative to the workspace
 * @param {string} workspaceRoot
 * @returns {Record<string, import('nx/src/config/workspace-json-project-json').TargetConfiguration>}
 */
function targetsOf(root, workspaceRoot) {
  const has = (/** @type {string} */ name) => existsSync(join(workspaceRoot, root, name));
  const manifest = JSON.parse(readFileSync(join(workspaceRoot, root, 'package.json'), 'utf8'));
  /** @type {Record<string, import('nx/src/config/workspace-json-project-json').TargetConfiguration>} */
  const targets = {};
  const run = (/** @type {string} */ command) => ({ executor: 'nx:run-commands', options: { command, cwd: root } });
  if (has('proto')) {
    targets['generate'] = {
      command: `node tools/nx-plugin/generate-protobuf.mjs ${root}`,
      cache: true,
      inputs: ['{projectRoot}/proto/*', '{workspaceRoot}/tools/nx-plugin/*', '{workspaceRoot}/package-lock.json'],
      outputs: ['{projectRoot}/generated'],
    };
  }
  if (has('tsconfig.lib.json')) {
    const configs = ['tsconfig.lib.json', 'tsconfig.commonjs.json'].filter(has);
    // With `isolatedDeclarations`, a file's JavaScript and declarations follow from that file alone. So the build needs neither to
    // check types nor to read imports, which would take most of its time.
    const emit = configs.map((config) => `tsc -p ${config} --noCheck --noResolve ${NOT_INCREMENTAL}`);
    const prune = `node ${posix.relative(root, 'tools/nx-plugin/prune-output.mjs')}`;
    targets['build'] = {
      ...run([prune, ...emit, ...(has('scripts/bundle.mjs') ? ['node scripts/bundle.mjs'] : [])].join(' && ')),
      cache: true,
      dependsOn: ['generate', '^build'],
      inputs: ['production', '^production', '{workspaceRoot}/tools/nx-plugin/*'],
      outputs: ['{projectRoot}/dist', '{projectRoot}/commonjs/dist'],
    };
    targets['typecheck'] = {
      ...run(`tsc -p tsconfig.lib.json --noEmit ${NOT_INCREMENTAL}`),
      cache: true,
      // It reads the declarations of the projects that this one imports.
      dependsOn: ['generate', '^build'],
      inputs: ['production', '^production'],
    };
  }
  if (has('vitest.config.ts')) {
    const { dependencies = {} } = manifest;
    const usesCoordinator = '@circlet/coordinator' in dependencies || 'circlet' in dependencies;
    targets['test'] = {
      ...run('vitest run'),
      cache: true,
      // Above the coordinator, `^install` would find the command of that name, which starts a second build beside this one.
      dependsOn: ['build', '^build', usesCoordinator ? INSTALL_TENSORFLOW : '^install'],
      inputs: ['testing', '^production'],
    };
    if (hasLongTests(join(workspaceRoot, root === 'test' ? root : join(root, 'test')))) {
      targets['test-long'] = {
        ...run('vitest run .long.test.ts'),
        cache: false,
        // Each end-to-end test starts several programs, which would starve another project's tests.
        parallelism: root !== 'test',
        dependsOn: ['build', '^build', '^snapshot', INSTALL_TENSORFLOW],
      };
    }
  }
  if (has('tsconfig.spec.json') || has('tsconfig.lib.json')) {
    targets['lint'] = {
      ...run('eslint . --max-warnings 0'),
      cache: true,
      // The type-aware rules read the sources of imported projects.
      dependsOn: ['generate', '^generate'],
      inputs: ['testing', '^production', ...LINT_SETTINGS.map((glob) => `{workspaceRoot}/${glob}`)],
    };
  }
  if (root === BENCH) Object.assign(targets, benchTargets(workspaceRoot));
  if (root === 'apps/worker') targets['join'] = commandTarget('join', workspaceRoot);
  if (root === 'apps/coordinator') {
    for (const name of Object.keys(executors)) targets[name] = commandTarget(name, workspaceRoot);
  }
  return targets;
}

/**
 * @param {string} workspaceRoot
 * @returns {Record<string, import('nx/src/config/workspace-json-project-json').TargetConfiguration>}
 */
function benchTargets(workspaceRoot) {
  const sources = join(workspaceRoot, BENCH, 'src');
  const names = readdirSync(sources).filter((name) => existsSync(join(sources, name, 'main.ts')));
  const program = (/** @type {string} */ name) => `${BENCH}/dist/${name}/main.js`;
  const commands = {
    ...Object.fromEntries(names.map((name) => [name, `node ${program(name)}`])),
    embed: `node ${program('step')} --mode=embed`,
  };
  return Object.fromEntries(
    Object.entries(commands).map(([name, command]) => [
      name,
      {
        executor: 'nx:run-commands',
        cache: false,
        // The project depends on `circlet`, so its build includes the coordinator and the worker.
        dependsOn: ['build', INSTALL_TENSORFLOW],
        // Nx appends `args` to the command.
        options: { command, args: NX_FLAGS },
      },
    ]),
  );
}

/**
 * A command's target depends on no build. The program builds what is missing itself, under a lock, and runs from a copy that
 * later builds leave alone (packages/circlet/scripts/snapshot.mjs).
 *
 * @param {string} name
 * @param {string} workspaceRoot
 * @returns {import('nx/src/config/workspace-json-project-json').TargetConfiguration}
 */
function commandTarget(name, workspaceRoot) {
  const target = {
    executor: `@circlet/nx-plugin:${name}`,
    cache: false,
    metadata: { description: executors[name].description },
  };
  if (name !== 'launch' && name !== 'serve') return target;
  const recipes = readdirSync(join(workspaceRoot, RECIPES)).flatMap((file) => /^(.*)\.yaml$/.exec(file)?.[1] ?? []);
  return { ...target, configurations: Object.fromEntries(recipes.map((recipe) => [recipe, { recipe }])) };
}

/**
 * Sets the variables by which Nx runs a command's target as a shell would run the program.
 *
 * @type {import('nx/src/project-graph/plugins').PreTasksExecution}
 */
function preTasksExecution(_options, { argv }) {
  const line = argv.slice(2, argv.includes('--') ? argv.indexOf('--') : undefined).join(' ');
  // Nx takes `--batch-size` for a form of its own `--batch`, and does not forward it to a benchmark.
  // cmd.exe does not expand an empty variable.
  process.env['CIRCLET_NX_FLAGS'] = line.match(/(?<= )--batch-[\w-]+(?:=\S*| [^-\s]\S*)?/g)?.join(' ') ?? ' ';
  process.env['CIRCLET_NX_WORDS'] = JSON.stringify(argv.slice(2));
  // The target is named as in `run coordinator:launch:face-r100`, `launch coordinator` or `run-many -t launch`.
  const named =
    /(?:^| )(?:coordinator|worker):([\w-]+)(?::(\S+))?/.exec(line) ?? / (?:-t|--targets?)[ =]([\w-]+)/.exec(line);
  if (!Object.hasOwn(executors, named?.[1] ?? argv[2] ?? '')) return;
  process.env['CIRCLET_NX_CONFIGURATION'] = named?.[2] ?? / (?:-c|--configuration)[ =](\S+)/.exec(line)?.[1] ?? '';
  // By default Nx kills a task five seconds after a signal, which may be before its checkpoint.
  process.env['NX_PROCESS_KILL_GRACE_PERIOD'] ??= String(GRACE_PERIOD_MS);
  // The program gets the user's own terminal. Nx would close its pseudo-terminal at the first Ctrl-C.
  process.env['NX_NATIVE_COMMAND_RUNNER'] = 'false';
  const isInNx = argv[1] === process.argv[1];
  if (isInNx) leaveSignalsToProgram();
  else process.env['CIRCLET_NX_PASSES_HANGUP'] = '1';
}

/** Nx would answer a hang-up with SIGTERM and later SIGKILL, open a debugger at SIGUSR1, and die of SIGUSR2. */
function leaveSignalsToProgram() {
  const ignore = () => undefined;
  // The terminal sends its hang-up to the program too, which decides what it means.
  process.removeAllListeners('SIGHUP').on('SIGHUP', ignore);
  process.on('newListener', (event, listener) => {
    if (event === 'SIGHUP') queueMicrotask(() => process.off(event, listener));
  });
  for (const stream of [process.stdout, process.stderr]) stream.on('error', ignore);
  for (const signal of ['SIGUSR1', 'SIGUSR2']) process.on(signal, () => process.kill(process.pid, 'SIGTERM'));
}

/** @param {string} folder */
function hasLongTests(folder) {
  if (!existsSync(folder)) return false;
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).some((name) => name.endsWith('.long.test.ts'));
}

module.exports = { name: 'circlet', createNodes, createNodesV2: createNodes, preTasksExecution };
