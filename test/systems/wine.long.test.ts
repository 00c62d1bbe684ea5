import { cpSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CompareResult } from 'circlet';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circlet, kill, type ProgramOptions, untilAllGone } from '../e2e/support/program.ts';
import { ENDLESS, writeTinyRecipe } from '../e2e/support/recipe.ts';
import { JSON_LOG, lastJson, reportOf, savedFrom, succeeded, trainsWith } from '../e2e/support/runs.ts';
import { CIRCLET, installPacked } from './support/packed.ts';
import { followTutorial, LABEL, type Node, OTHER_PHOTO, outputOf, PHOTO, writeInputs } from './support/tutorial.ts';
import { PREFIX, pressCtrlC, startWine, windowsNode, windowsPath, windowsProcesses } from './support/wine.ts';

/** Windows allows none of these as a file's name, or takes two for the same. */
const ODD_LABELS = ['CON', 'a:b', 'what?', 'x<y>|*', 'dot.', 'back\\slash', 'Mug', 'mug'];

/** This starts a command through cmd.exe, as npx does. */
const NPX = `import { spawn } from 'node:child_process';
spawn('node ' + process.argv.slice(2).join(' '), { shell: true, stdio: 'inherit' });`;

const FILES_IN_USE = `import fs from 'node:fs';
import { rename, tryFileLock } from './node_modules/circlet/dist/node_modules/@circlet/common/dist/system/index.js';
const files = [fs.openSync('in-use', 'a+'), fs.openSync('in-use', 'a+')];
const locks = files.map(tryFileLock);
fs.writeFileSync('draft', 'new');
setTimeout(() => files.forEach((file) => fs.closeSync(file)), 500);
await rename('draft', 'in-use');
console.log(JSON.stringify([...locks, fs.readFileSync('in-use', 'utf8')]));`;

describe.skipIf(PREFIX === '')('the packed package, with Node for Windows under Wine', () => {
  const place = temporaryPlace();
  const project = join(place.path, 'Zoë’s shop');
  const cache = { XDG_CACHE_HOME: windowsPath(join(place.path, 'Zoë')) };
  const node: Node = (...args) => windowsNode(args, { cwd: project, env: cache });
  const onWindows = (...args: string[]) => outputOf(node(CIRCLET, ...args));
  const onLinux = (...args: string[]) => outputOf(circlet(args, { cwd: project }));
  const launch = [CIRCLET, 'launch', '--threads=1', '--skip-embeddings', JSON_LOG];
  async function refusal(args: string[], env: ProgramOptions['env']): Promise<string> {
    await using program = windowsNode([CIRCLET, ...args], { cwd: project, env });
    expect((await program.ended).code, program.output).toBe(2);
    return program.output;
  }

  let wine: Disposable | undefined;
  beforeAll(async () => {
    wine = startWine();
    await installPacked(project, '--os=win32 --cpu=x64 --ignore-scripts');
    await writeInputs(project);
    const recipe = writeTinyRecipe(join(project, 'endless.yaml'), {
      data: 'photos',
      steps: ENDLESS,
      checkpointEvery: 2,
      // Measuring the network is slow under Wine.
      more: 'collective: { algorithm: ring }',
    });
    writeFileSync(recipe, readFileSync(recipe, 'utf8').replaceAll('\n', '\r\n'));
    await onWindows('install');
  });
  afterAll(() => {
    wine?.[Symbol.dispose]();
    place[Symbol.dispose]();
  });

  it('says how to get Python, and where a GPU works', async () => {
    const env = { XDG_CACHE_HOME: 'empty', CIRCLET_TENSORFLOW_DIR: undefined, WINEPATH: 'C:\\Program Files\\nodejs' };
    expect(await refusal(['install'], env)).toContain('winget install Python');
    expect(await refusal(['launch', '--device=gpu'], cache)).toContain('WSL 2');
  });

  it('locks a file, and replaces one when its reader has closed it', async () => {
    writeFileSync(join(project, 'files.js'), FILES_IN_USE);
    expect(lastJson(await outputOf(node('files.js')))).toEqual([true, false, 'new']);
  });

  it('follows the tutorial, and Linux opens its run and its index in another folder', async () => {
    const similarity = await followTutorial(project, node, async (server) => {
      pressCtrlC(server);
      await succeeded(server);
      await untilAllGone(server);
    });
    const moved = join(place.path, 'moved');
    for (const name of ['photos', 'products', 'runs'])
      cpSync(join(project, name), join(moved, name), { recursive: true });
    const there = (...args: string[]) => outputOf(circlet([...args, '--threads=1'], { cwd: moved }));
    expect(lastJson<CompareResult>(await there('compare', PHOTO, OTHER_PHOTO, '--json')).similarity).toBeCloseTo(
      similarity,
      4,
    );
    // The index finds its model and its photos by itself.
    expect(lastJson(await there('index', 'add', 'photos', '--index=products', '--json'))).toMatchObject({
      added: [],
      moved: [],
      present: 64,
    });
    expect(await there('search', '--index=products', `--query=${PHOTO}`, '--json')).toContain(join(moved, PHOTO));
    expect(lastJson(await there('evaluate', '--data=photos', '--json'))).toHaveProperty('recallAt1');
  });

  it('reads the same classes and splits as Linux from a table, a prepared set, embeddings and an index', async () => {
    const drive = join(PREFIX, 'dosdevices/p:');
    symlinkSync(join(project, 'photos'), drive);
    onTestFinished(() => rmSync(drive));
    const rows = readdirSync(join(project, 'photos')).flatMap((folder, at) =>
      [0, 1, 2, 3].map((image) => `P:\\${folder}\\${image}.pgm,${ODD_LABELS[at - 1] ?? folder}\r\n`),
    );
    writeFileSync(join(project, 'labels.csv'), `path,label\r\n${rows.join('')}`);
    const table = {
      windows: ['--data=labels.csv', '--image-root=p:\\'],
      linux: ['--data=labels.csv', '--image-root=photos'],
    };
    const prepared = async (run: typeof onLinux, system: keyof typeof table) =>
      lastJson<{ fingerprint: string }>(await run('prepare', ...table[system], `--out=${system}-set`, '--json'))
        .fingerprint;
    expect(await prepared(onWindows, 'windows')).toMatch(await prepared(onLinux, 'linux'));

    const splitsOf = (output: string) => lastJson<{ splits: { classSizes: object }[] }>(output).splits;
    const splits = splitsOf(await onLinux('inspect', 'windows-set', '--json'));
    expect(splits.flatMap(({ classSizes }) => Object.keys(classSizes))).toEqual(
      expect.arrayContaining([LABEL, ...ODD_LABELS]),
    );
    expect(splitsOf(await onWindows('inspect', 'linux-set', '--json'))).toEqual(splits);
    expect(splitsOf(await onWindows('inspect', 'labels.csv', '--outside-links', '--json'))).toEqual(splits);

    const model = ['--model=start', '--threads=1'];
    await onLinux('embed', ...model, '--images=photos', '--output=rows.npy');
    // Windows reuses the rows of that file, and replaces it with one that has the table's labels.
    expect(
      await onWindows('embed', ...model, '--images=labels.csv', '--image-root=P:/', '--output=rows.npy'),
    ).toContain('relabelled');
    await onLinux('index', 'add', 'windows-set', ...model, '--index=linux-index');
    const query = ['search', `--query=${OTHER_PHOTO}`, '--k=1', '--json'];
    for (const found of [
      await onLinux(...query, ...model, '--index=rows.npy'),
      await onWindows(...query, '--index=linux-index'),
    ]) {
      expect(found).toContain('"CON"');
    }
  });

  it('replaces a killed worker, saves on Ctrl-C, and resumes on Linux and back', async () => {
    await using run = node(...launch, '--recipe=endless.yaml', '--workers=2', '--runs=long');
    await run.logged(savedFrom(2));
    kill(windowsProcesses(run, /--slot 1/)[0] as number);
    await trainsWith(run, 2);
    pressCtrlC(run);
    await succeeded(run);
    await untilAllGone(run);
    const steps = reportOf(run)?.['steps'] as number;
    expect(run.log.findLast(({ event }) => event === 'checkpoint saved')).toMatchObject({ step: steps });

    const resume = ['--runs=long', '--workers=1', '--data=photos'];
    await onLinux(...launch.slice(1), ...resume, '--resume=latest', '--run-dir=on-linux', `--steps=${steps + 2}`);
    await using back = node(...launch, ...resume, '--resume=on-linux', `--steps=${ENDLESS}`);
    expect(await back.logged({ event: 'step' })).toMatchObject({ step: steps + 2 });

    // The worker and its decoder end with a killed coordinator.
    kill(windowsProcesses(back, /circlet\.js/)[0] as number);
    await untilAllGone(back);
  });

  it.each([
    ['a run', [...launch, '--recipe=endless.yaml', '--workers=1', '--runs=orphan'], /"event":"step"/],
    ['a server', [CIRCLET, 'api', '--model=start', '--port=0', '--max-batch=1'], /http:/],
  ])('ends %s whose npx is killed', async (_what, command, started) => {
    writeFileSync(join(project, 'npx-cli.js'), NPX);
    await using program = node('npx-cli.js', ...command);
    await program.printed(started);
    kill(windowsProcesses(program, /npx-cli/)[0] as number);
    await untilAllGone(program);
  });
});
