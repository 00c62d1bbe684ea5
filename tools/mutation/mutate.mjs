// Plants one-line faults in source files with StrykerJS, and lists those that their project's quick tests do not notice.
// Stryker edits the sources, so it runs in a copy of the workspace. It is installed into the user's cache at the first use.
//
//     npm run mutate                                   # the source files that differ from origin/main
//     npm run mutate -- --base=HEAD~3                  # those that differ from another commit
//     npm run mutate -- FILE[:FIRST-LAST]...           # these files, or some of their lines
//     npm run mutate -- FILE --tests='test/a*.test.ts' # with only these tests of the project, which is faster
//     npm run mutate -- FILE --keep=FOLDER             # a second run tries only the faults whose code or tests have changed
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { availableParallelism, homedir, tmpdir } from 'node:os';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';

const ROOT = join(import.meta.dirname, '../..');
const VERSION = '10.3.0';
const STRYKER = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), `circlet/stryker-${VERSION}`);
const PROGRAM = join(STRYKER, 'node_modules/@stryker-mutator/core/bin/stryker.js');
const RUNNER = join(STRYKER, 'node_modules/@stryker-mutator/vitest-runner/dist/src/index.js');
const NOT_COPIED = ['node_modules', '.git', '.nx', '.release', '.test-results', 'runs'];
/** A project's tests should catch this percentage of the faults. */
const MIN_SCORE = 90;

/** Resolves a path from the folder in which the user ran npm. */
const fromUser = (...path) => resolve(process.env.INIT_CWD ?? '.', ...path);

const git = (...args) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).match(/.+/g) ?? [];

function changedSources(base) {
  const [fork] = git('merge-base', base, 'HEAD');
  const changed = [
    ...git('diff', '--name-only', '--diff-filter=d', fork),
    ...git('ls-files', '-o', '--exclude-standard'),
  ];
  return changed.filter((file) => /^(?:apps|packages)\/.*\/src\/.*\.ts$/.test(file));
}

function install() {
  const packages = ['core', 'vitest-runner'].map((name) => `@stryker-mutator/${name}@${VERSION}`);
  if (!fs.existsSync(PROGRAM))
    execFileSync('npm', ['install', '--prefix', STRYKER, '--legacy-peer-deps', '--no-audit', ...packages], {
      stdio: 'inherit',
    });
  // The runner's peer dependency is the workspace's own Vitest.
  const link = join(STRYKER, 'node_modules/vitest');
  fs.symlinkSync(join(ROOT, 'node_modules/vitest'), `${link}.${process.pid}`);
  fs.renameSync(`${link}.${process.pid}`, link);
}

/** Copies the workspace. The copy links to the installed packages, and its own projects link to each other. */
function copyWorkspace(copy) {
  const link = (path) => {
    const target = fs.lstatSync(path).isSymbolicLink() ? fs.readlinkSync(path) : path;
    fs.mkdirSync(dirname(join(copy, relative(ROOT, path))), { recursive: true });
    fs.symlinkSync(target, join(copy, relative(ROOT, path)));
  };
  const linkAll = (folder) => {
    // The hidden folders are caches, which the copy must not write to.
    for (const name of fs.readdirSync(folder).filter((each) => !each.startsWith('.')))
      (name.startsWith('@') ? linkAll : link)(join(folder, name));
  };
  const filter = (path) => {
    if (basename(path) === 'node_modules') linkAll(path);
    return !NOT_COPIED.includes(basename(path));
  };
  fs.cpSync(ROOT, copy, { recursive: true, filter });
}

/** Stryker does not know which tests read a constant, so it would never try a fault that has survived there again. */
function forgetSurvivingConstants(file) {
  if (!fs.existsSync(file)) return;
  const report = JSON.parse(fs.readFileSync(file, 'utf8'));
  for (const source of Object.values(report.files))
    source.mutants = source.mutants.filter((mutant) => !(mutant.static && mutant.status === 'Survived'));
  fs.writeFileSync(file, JSON.stringify(report));
}

/** Runs Stryker in one project of the copy, and returns whether the score is high enough. */
function mutate(folder, files, { tests, jobs, keep }) {
  const options = {
    testRunner: 'warm',
    plugins: [RUNNER, ...['warm-runner.mjs', 'ignore-wording.mjs'].map((name) => join(import.meta.dirname, name))],
    // Vitest leaks a little memory in each run.
    maxTestRunnerReuse: 100,
    ignorers: ['wording'],
    inPlace: true,
    disableTypeChecks: false,
    mutate: files,
    ...(tests !== undefined && { testFiles: tests }),
    ...(keep !== undefined && { incremental: true, incrementalFile: fromUser(keep, `${basename(folder)}.json`) }),
    concurrency: Number(jobs),
    // A test that is only slow on a busy machine must not pass for one that has caught an endless loop.
    timeoutMS: 30_000,
    dryRunTimeoutMinutes: 30,
    reporters: ['clear-text', 'progress-append-only'],
    clearTextReporter: { logTests: false, reportTests: false },
    thresholds: { high: MIN_SCORE, low: MIN_SCORE, break: MIN_SCORE },
  };
  if (keep !== undefined) forgetSurvivingConstants(options.incrementalFile);
  fs.writeFileSync(join(folder, 'stryker.config.json'), JSON.stringify(options));
  const env = { ...process.env, CIRCLET_TEST_ROWS: '', NX_TASK_TARGET_TARGET: '', CIRCLET_STRYKER_RUNNER: RUNNER };
  return spawnSync(process.execPath, [PROGRAM, 'run'], { cwd: folder, env, stdio: 'inherit' }).status === 0;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    base: { type: 'string', default: 'origin/main' },
    tests: { type: 'string', multiple: true },
    keep: { type: 'string' },
    jobs: { type: 'string', default: String(availableParallelism()) },
  },
});
const named = positionals.map((file) => relative(ROOT, fromUser(file)));
const byProject = new Map();
for (const file of named.length > 0 ? named : changedSources(values.base)) {
  const [, project, inProject, path] = /^(.+?)\/((src\/[^:]+).*)$/.exec(file) ?? [];
  if (project === undefined || !fs.existsSync(join(ROOT, project, path))) {
    console.error(`${file} is no file in a project's src folder.`);
    process.exit(2);
  }
  if (fs.existsSync(join(ROOT, project, 'vitest.config.ts')))
    byProject.set(project, [...(byProject.get(project) ?? []), inProject]);
  else console.error(`${file} is left out, because ${project} has no tests of its own.`);
}
if (byProject.size === 0) {
  console.log(`There is no source file to mutate. Name some, or a commit to compare with, as in --base=HEAD~1.`);
  process.exit(0);
}

install();
const copy = fs.mkdtempSync(join(tmpdir(), 'circlet-mutants-'));
// Ctrl-C ends Stryker, after which this process still removes the copy.
process.on('SIGINT', () => process.exit(130));
process.on('exit', () => fs.rmSync(copy, { recursive: true, force: true }));
copyWorkspace(copy);
for (const [project, files] of byProject) {
  console.log(`--- ${project}: ${files.join(', ')}`);
  if (!mutate(join(copy, project), files, values)) process.exitCode = 1;
  await new Promise(setImmediate);
}
