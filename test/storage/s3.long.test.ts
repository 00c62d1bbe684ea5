import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { checkpointName, readCheckpoint, writeCheckpoint } from '@circlet/checkpoint';
import { type ImageDataset, imageLoader, openDataset, prepareDataset } from '@circlet/data';
import { openCachedFolder, PREFIX_LOCK, s3Folder } from '@circlet/storage';
import { locateRuntime } from '@circlet/tensorflow';
import { contentOf, tensor } from '@circlet/testing/checkpoint-content';
import { failure } from '@circlet/testing/matchers';
import { standInDetector, standInPhoto } from '@circlet/testing/stand-in-detector';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { localModel, withLocalRuns } from '../../apps/coordinator/src/cluster/storage/download-run.ts';
import { runMirror } from '../../apps/coordinator/src/cluster/storage/run-mirror.ts';
import { auditOf } from '../e2e/support/audit.ts';
import { until } from '../e2e/support/deadline.ts';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { circlet, kill } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { lastJson, launch, reportOf, run, savedFrom, succeeded } from '../e2e/support/runs.ts';
import { shellIn, statusOf, untilStatus } from '../e2e/support/status.ts';
import { BUCKET, hasWeed, type S3Server, startS3Server, WITHOUT_WEED } from './support/s3-server.ts';

describe.skipIf(!hasWeed)(`S3${WITHOUT_WEED}`, () => {
  let server: S3Server;
  let place: Place;
  beforeAll(async () => {
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
    vi.stubEnv('AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED', 'true');
    server = await startS3Server();
  });
  afterAll(() => server[Symbol.asyncDispose]());
  beforeEach(() => {
    place = temporaryPlace();
    server.isCut = () => false;
    server.requests.length = 0;
    vi.stubEnv('AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED', undefined);
    // Programs inherit these.
    Object.entries({ ...server.env, CIRCLET_S3_RETRY_SECONDS: '0' }).forEach(([name, value]) =>
      vi.stubEnv(name, value),
    );
  });
  afterEach(() => {
    vi.unstubAllEnvs();
    place[Symbol.dispose]();
  });

  const url = (key: string): string => `s3://${BUCKET}/${key}`;
  const namesAt = async (key: string): Promise<string[]> => (await s3Folder(url(key)).list()).map(({ name }) => name);
  const numRequests = (pattern: RegExp): number => server.requests.filter((line) => pattern.test(line)).length;
  const useOwnCache = (): string => (
    vi.stubEnv('XDG_CACHE_HOME', join(place.path, 'cache')),
    join(place.path, 'cache')
  );
  const filesBelow = (folder: string): string[] =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .map((name) => join(folder, name))
      .filter((path) => statSync(path).isFile());

  async function uploadPrepared(key: string): Promise<string> {
    const out = join(place.path, 'prepared');
    await using source = await openDataset(place.data);
    await prepareDataset(source, { folder: out });
    for (const name of readdirSync(out)) await server.put(`${key}/${name}`, readFileSync(join(out, name)));
    return out;
  }

  it('lists more objects than one page holds, and none of a neighbouring prefix', async () => {
    const names = Array.from({ length: 1_050 }, (_, index) => `object-${String(index).padStart(4, '0')}`);
    for (let first = 0; first < names.length; first += 25) {
      await Promise.all(names.slice(first, first + 25).map((name) => server.put(`many/${name}`, 'x')));
    }
    await server.put('many-more/other', 'x');
    expect(await namesAt('many')).toEqual(names);
    expect(numRequests(/continuation-token=/)).toBe(1);
  });

  it('says what is wrong with the credentials, the bucket or the endpoint', async () => {
    await expect(s3Folder('s3://absent/run').list()).rejects.toEqual(
      failure('CIRCLET_STORAGE_REFUSED', 'NoSuchBucket'),
    );
    server.isCut = () => true;
    await expect(namesAt('run')).rejects.toEqual(failure('CIRCLET_STORAGE_UNAVAILABLE', url('run')));
    server.isCut = () => false;
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'wrong');
    await expect(namesAt('run')).rejects.toEqual(failure('CIRCLET_STORAGE_REFUSED', 403));
    vi.stubEnv('AWS_ACCESS_KEY_ID', undefined);
    await expect(namesAt('run')).rejects.toEqual(failure('CIRCLET_STORAGE_REFUSED', 'credentials'));
  });

  describe('a mirrored run folder', () => {
    /** A checkpoint of 20 MB, which takes three parts. */
    const large = (step: number) => ({ ...contentOf(step), model: new Map([['head', tensor([5_000, 1_000], step)]]) });
    const warnings: string[] = [];
    const open = (flags: { resume?: string; runDir?: string }, runs = 'fresh') =>
      withLocalRuns({ runs: join(place.path, runs), ...flags }, (text) => warnings.push(text));
    const resumedStep = async (key: string): Promise<number> => {
      const checkpoints = join((await open({ resume: url(key) })).resume ?? '', 'checkpoints');
      return (await readCheckpoint(join(checkpoints, readFileSync(join(checkpoints, 'latest'), 'utf8').trim()))).step;
    };
    async function mirrored(key: string) {
      warnings.length = 0;
      const folder = (await open({ runDir: url(key) }, 'runs')).runDir ?? '';
      const mirror = runMirror(folder, url(key));
      const save = async (content: ReturnType<typeof contentOf>): Promise<void> => {
        await writeCheckpoint(join(folder, 'checkpoints'), content);
        writeFileSync(join(folder, 'recipe.yaml'), 'name: mirrored');
        writeFileSync(join(folder, 'run.json'), '{ "startedAt": "noon" }');
        writeFileSync(join(folder, 'ledger.jsonl'), `${content.step}\n`, { flag: 'a' });
        writeFileSync(join(folder, 'coordinator.keys'), 'secret');
        await mirror.saveCheckpoint(content.step);
      };
      return { folder, mirror, save };
    }

    it.each([
      ['a part of the model', /step-000002\/model.*partNumber=2/],
      ['the optimizer', /step-000002\/optimizer/],
      ['the manifest', /step-000002\/state/],
    ])('resumes from the checkpoint before an outage that begins at %s', async (what, pattern) => {
      const key = `outage/${what.replaceAll(' ', '-')}`;
      const { mirror, save } = await mirrored(key);
      await save(contentOf(1));
      let isDown = false;
      server.isCut = (line) => (isDown ||= pattern.test(line));
      await expect(save(large(2))).rejects.toEqual(failure('CIRCLET_STORAGE_UNAVAILABLE'));
      server.isCut = () => false;
      expect(await resumedStep(key)).toBe(1);
      await mirror.saveAll();
      expect(await resumedStep(key)).toBe(2);
      expect(warnings).toEqual([]);
    });

    it('uploads in parts through a short outage, the pointer last, and no secret', async () => {
      vi.stubEnv('CIRCLET_S3_RETRY_SECONDS', '120');
      const { save } = await mirrored('short');
      let numCut = 0;
      server.isCut = (line) => line.includes('partNumber=2') && ++numCut <= 4;
      await save(large(1));
      expect(numCut).toBe(5);
      expect(numRequests(/partNumber=3/)).toBeGreaterThan(0);
      expect(server.requests.at(-1)).toMatch(/^PUT .*checkpoints\/latest/);
      expect(await resumedStep('short')).toBe(1);
      expect(await namesAt('short')).not.toContain('coordinator.keys');
    });

    it('uploads in parts and downloads through HTTP_PROXY', async () => {
      vi.stubEnv('HTTP_PROXY', server.env['AWS_ENDPOINT_URL']);
      vi.stubEnv('NO_PROXY', undefined);
      await (await mirrored('proxied')).save(large(1));
      expect(await resumedStep('proxied')).toBe(1);
      expect(numRequests(/^\w+ http:/)).toBe(server.requests.length);
    });

    it('brings its pretrained weights to a resume, and gives a checkpoint whole as a model', async () => {
      const { folder, save } = await mirrored('tuned');
      mkdirSync(join(folder, 'pretrained'), { recursive: true });
      writeFileSync(join(folder, 'pretrained/model.safetensors'), 'weights');
      await save(contentOf(1));
      const { resume = '' } = await open({ resume: url('tuned') });
      const { runDir = '' } = await open({ runDir: url('tuned') });
      for (const copy of [resume, runDir])
        expect(readFileSync(join(copy, 'pretrained/model.safetensors'), 'utf8')).toBe('weights');
      expect((await readCheckpoint(await localModel(url('tuned/checkpoints/step-000001')))).step).toBe(1);
    });

    it('gives several jobs that resume from it at once a whole copy', async () => {
      await (await mirrored('sweep')).save(contentOf(1));
      expect(await Promise.all([1, 2, 3].map(() => resumedStep('sweep')))).toEqual([1, 1, 1]);
    });

    it('steps over a checkpoint that is damaged in the bucket, and says so', async () => {
      const { save } = await mirrored('damaged');
      for (const step of [1, 2]) await save(contentOf(step));
      await server.put('damaged/checkpoints/step-000002/model.safetensors', 'other bytes');
      expect(await resumedStep('damaged')).toBe(1);
      expect(warnings).toEqual([expect.stringContaining(url('damaged/checkpoints/step-000002'))]);
    });

    it('prunes by the recipe on a machine that has only the newest checkpoint', async () => {
      const { save } = await mirrored('pruned');
      for (const step of [1, 2, 3, 4]) await save(contentOf(step));
      const folder = (await open({ runDir: url('pruned') })).runDir ?? '';
      expect(readdirSync(join(folder, 'checkpoints')).toSorted()).toEqual(['latest', 'step-000004']);
      await runMirror(folder, url('pruned')).prune({ keepLast: 2, isKept: (step) => step === 1 });
      expect(await runMirror(folder, url('pruned')).steps()).toEqual([1, 3, 4]);
    });

    it('keeps a working folder that is ahead of the bucket, and sets aside one that has diverged', async () => {
      const { folder, save } = await mirrored('ahead');
      await save(contentOf(1));
      server.isCut = () => true;
      await expect(save(contentOf(2))).rejects.toThrow();
      server.isCut = () => false;
      await open({ runDir: url('ahead') }, 'runs');
      expect(existsSync(join(folder, 'checkpoints/step-000002'))).toBe(true);
      await server.put('ahead/ledger.jsonl', '1\nanother machine\n');
      await open({ runDir: url('ahead') }, 'runs');
      expect(readdirSync(join(folder, 'checkpoints')).toSorted()).toEqual(['latest', 'step-000001']);
      expect(filesBelow(join(folder, '..')).filter((path) => /superseded.*step-000002/.test(path))).toHaveLength(3);
      expect(warnings).toHaveLength(1);
    });

    it('refuses a prefix that holds something else', async () => {
      await server.put('photos/cat.jpg', 'cat');
      await expect(open({ runDir: url('photos') })).rejects.toEqual(failure('CIRCLET_COORDINATOR_USAGE', 'cat.jpg'));
      await expect(open({ resume: url('photos') })).rejects.toEqual(
        failure('CIRCLET_COORDINATOR_USAGE', url('photos')),
      );
    });
  });

  it('reads ranges through a cache that stays within its limit, over all data sets', async () => {
    const cache = useOwnCache();
    vi.stubEnv('CIRCLET_S3_CACHE_GB', '0.001');
    const content = randomBytes(3_000_000);
    const offsets = Array.from({ length: 30 }, (_, index) => index * 100_000);
    for (const key of ['ranges/a', 'ranges/b']) {
      await server.put(`${key}/shard`, content);
      const folder = await openCachedFolder(url(key), { isCopied: () => false, isRanged: () => true });
      const epoch = async (): Promise<Buffer> =>
        Buffer.concat(await Promise.all(offsets.map((offset) => folder.read('shard', offset, 100_000))));
      expect((await epoch()).equals(content)).toBe(true);
      server.requests.length = 0;
      expect((await epoch()).equals(content)).toBe(true);
      // Three blocks of 256 KiB fit, and they hold seven of the ranges.
      expect(server.requests).toHaveLength(23);
      expect(filesBelow(cache).reduce((sum, path) => sum + statSync(path).size, 0)).toBeLessThanOrEqual(1e6);
    }
  });

  it.each(['0', '1'])('gives the batches and names of the local prepared set, with a cache of %s GB', async (size) => {
    const cache = useOwnCache();
    vi.stubEnv('CIRCLET_S3_CACHE_GB', size);
    await using local = await openDataset(await uploadPrepared('set'));
    await using remote = await openDataset(url('set'));
    const load = async (dataset: ImageDataset) => {
      await using loader = imageLoader(dataset, { shape: { height: 8, width: 8, channels: 1 }, seed: 1 });
      const batch = await loader.load({ items: Int32Array.from(dataset.items.keys()), augment: null });
      return { batch, skipped: loader.skipped };
    };
    const expected = await load(local);
    expect(await load(remote)).toEqual(expected);
    expect(remote.fingerprint).toBe(local.fingerprint);
    // The thread that reads names copies the environment when it starts.
    vi.stubEnv('AWS_ENDPOINT_URL', server.directEndpoint);
    expect(remote.items.map(({ id }) => id)).toEqual(local.items.map(({ id }) => id));
    // A damaged cache is no corrupt image, and neither is an outage.
    for (const block of filesBelow(cache).filter((path) => path.includes('/blocks/'))) {
      writeFileSync(block, Buffer.alloc(statSync(block).size));
    }
    expect(await load(remote)).toEqual(expected);
    rmSync(cache, { recursive: true });
    server.isCut = () => true;
    await expect(load(remote)).rejects.toEqual(failure('CIRCLET_DATA_STORAGE'));
  });

  it('prepares from the bucket through a brief outage, and stores nothing of a lasting one', async () => {
    useOwnCache();
    vi.stubEnv('CIRCLET_S3_CACHE_GB', '0');
    await uploadPrepared('outage');
    const args = ['prepare', `--data=${url('outage')}`, '--out=copy', '--json'];
    server.isCut = (line) => line.includes('.crec');
    await using failed = circlet(args, { cwd: place.path });
    expect((await failed.ended).code, failed.output).toBe(1);
    vi.stubEnv('CIRCLET_S3_RETRY_SECONDS', '600');
    // The SDK's own retries would hide so short an outage from Circlet.
    vi.stubEnv('AWS_MAX_ATTEMPTS', '1');
    let numCut = 0;
    server.isCut = (line) => line.includes('.crec') && ++numCut <= 8;
    expect(lastJson(await run(place, args))).toMatchObject({ images: 48, broken: 0 });
    expect(numCut).toBeGreaterThan(8);
  });

  it("passes a prepared set's face detector on to the model", async () => {
    vi.stubEnv('CIRCLET_TENSORFLOW_DIR', locateRuntime().directory);
    useOwnCache();
    for (let person = 0; person < 8; person++) {
      mkdirSync(join(place.path, `people/p${person}`), { recursive: true });
      for (let row = 0; row < 4; row++) {
        const photo = standInPhoto([{ person, row, column: person % 6 }], 20 * row + person);
        writeFileSync(join(place.path, `people/p${person}/${row}.ppm`), photo);
      }
    }
    writeFileSync(join(place.path, 'yunet.onnx'), standInDetector());
    await run(place, ['prepare', '--data=people', '--out=set', '--detector=yunet.onnx']);
    for (const file of filesBelow(join(place.path, 'set')))
      await server.put(`faces/${basename(file)}`, readFileSync(file));

    const recipe = place.recipe({ steps: 1, data: url('faces') });
    await run(place, [
      'launch',
      `--recipe=${recipe}`,
      '--run-dir=a',
      '--workers=1',
      '--threads=1',
      '--skip-embeddings',
    ]);
    expect(readFileSync(join(place.path, 'a/detector.onnx'))).toEqual(readFileSync(join(place.path, 'yunet.onnx')));
    expect(readFileSync(join(place.path, 'a/recipe.yaml'), 'utf8')).toContain('faces: true');
  });

  it('trains from and into the bucket through an outage, and resumes on a machine with an empty disk', async () => {
    vi.stubEnv('CIRCLET_TENSORFLOW_DIR', locateRuntime(undefined, { forCpu: true }).directory);
    useOwnCache();
    await uploadPrepared('train');
    const recipe = place.recipe({ steps: ENDLESS, data: url('train') });
    await using first = launch(place, [`--recipe=${recipe}`, '--workers=1', `--run-dir=${url('runs/first')}`]);
    const saved = await first.logged(savedFrom(5));
    expect(saved['path']).toBe(url(`runs/first/checkpoints/${checkpointName(saved.step ?? 0)}`));
    server.isCut = (line) => line.includes('optimizer.safetensors');
    await first.logged({ event: 'checkpoint failed' });
    await first.logged({ event: 'step' });
    const { step: lastSaved = 0 } = first.log.findLast(({ event }) => event === 'checkpoint saved') ?? {};
    for (const { pid } of first.processes()) kill(pid);
    await first.ended;
    server.isCut = () => false;

    using fresh = temporaryPlace();
    const resume = [`--resume=${url('runs/first')}`, `--run-dir=${url('runs/second')}`, `--steps=${lastSaved + 7}`];
    await using second = launch(fresh, resume);
    await succeeded(second);
    expect(await second.logged({ event: 'step' })).toMatchObject({ step: lastSaved });
    expect(reportOf(second)).toMatchObject({ complete: true, model: url('runs/second/model.safetensors') });
    expect(await namesAt('runs/second')).toEqual(
      expect.arrayContaining(['report.json', 'report/index.html', 'tensorboard/events.out.tfevents.000001.circlet']),
    );
    expect(await auditOf(place, url('runs/second'))).toMatchObject({ isProven: true });
    const scored = await run(place, ['evaluate', `--model=${url('runs/second')}`, '--json']);
    expect(lastJson<{ recallAt1: number }>(scored).recallAt1).toBeGreaterThan(0);
  });

  it('refuses a second job, survives a failover, and stays in the bucket with the printed command', async () => {
    const flags = [`--recipe=${place.recipe({ steps: ENDLESS })}`, '--workers=1', `--run-dir=${url('runs/locked')}`];
    await using first = launch(place, flags);
    await first.logged(savedFrom(5));
    using fresh = temporaryPlace();
    await using rival = launch(fresh, flags);
    expect((await rival.ended).code).toBe(2);
    expect(rival.output).toContain('CIRCLET_STORAGE_LOCKED');

    kill(first.pid);
    await using successor = circlet(['take-over', `runs/s3/${BUCKET}/runs/locked`], { cwd: place.path });
    const latest = async (): Promise<string> => String(await s3Folder(url('runs/locked')).read('checkpoints/latest'));
    const before = await latest();
    await until('a checkpoint of the successor', latest, (name) => name !== before, 250);
    // A machine that has nothing but the URL sees the successor, and stops it.
    const elsewhere = shellIn(fresh);
    await untilStatus(
      elsewhere,
      url('runs/locked'),
      'training',
      ({ coordinator }) => coordinator?.pid === successor.pid,
    );
    expect(await elsewhere(['stop', url('runs/locked'), '--timeout=300'])).toMatchObject({ code: 0 });
    const [, resume = ''] = await successor.printed(/Resume it: .* launch (.*)\n/);
    await succeeded(successor);
    expect(await namesAt('runs/locked')).not.toContain(PREFIX_LOCK);

    const steps = Number(/\d+/.exec(await latest())?.[0]) + 2;
    await run(fresh, ['launch', ...resume.split(' '), `--steps=${steps}`, '--skip-embeddings']);
    expect(await latest()).toContain(checkpointName(steps));
    expect(await statusOf(shellIn(place), url('runs/locked'))).toMatchObject({ state: 'finished', step: steps });
    useOwnCache();
    expect(await auditOf(place, url('runs/locked'))).toMatchObject({ isProven: true, steps });
  });

  it('resumes when a launcher starts the same command again on a machine with an empty disk', async () => {
    const args = [`--recipe=${place.recipe({ steps: ENDLESS })}`, '--workers=1', `--run-dir=${url('runs/requeued')}`];
    const slurm = {
      SLURM_JOB_ID: '1',
      SLURM_STEP_ID: '0',
      SLURM_STEP_NUM_NODES: '1',
      SLURM_STEP_NUM_TASKS: '1',
      SLURM_PROCID: '0',
    };
    await using first = launch(place, args, slurm);
    await first.logged(savedFrom(5));
    first.child.kill('SIGTERM');
    await first.ended;
    const steps = reportOf(first)?.['steps'] as number;

    using fresh = temporaryPlace();
    await using second = launch(fresh, [...args, `--steps=${steps + 3}`], slurm);
    await succeeded(second);
    expect(await second.logged({ event: 'step' })).toMatchObject({ step: steps });
    useOwnCache();
    expect(await auditOf(place, url('runs/requeued'))).toMatchObject({ isProven: true });
  });
});
