import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readCheckpoint, writeCheckpoint } from '@circlet/checkpoint';
import { contentOf, tensor } from '@circlet/testing/checkpoint-content';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it, vi } from 'vitest';
import { localModel, withLocalRuns } from '../../apps/coordinator/src/cluster/storage/download-run.ts';
import { runMirror } from '../../apps/coordinator/src/cluster/storage/run-mirror.ts';
import { filesBelow, namesAt, numRequests, place, server, url, useBucket } from './support/bucket.ts';
import { hasWeed, WITHOUT_WEED } from './support/s3-server.ts';

describe.skipIf(!hasWeed)(`a run folder that is mirrored to S3${WITHOUT_WEED}`, () => {
  useBucket();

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

  it('tells a resume its URL, and whether it has a later checkpoint', async () => {
    const { save } = await mirrored('forked');
    for (const step of [1, 2]) await save(contentOf(step));
    for (const end of ['', '/checkpoints/step-000001', '/checkpoints/step-000002']) {
      const { resumedBucket } = await open({ resume: url(`forked${end}`) });
      expect(resumedBucket).toEqual({ url: url('forked'), hasLaterStep: end.endsWith('1') });
    }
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
    await expect(open({ resume: url('photos') })).rejects.toEqual(failure('CIRCLET_COORDINATOR_USAGE', url('photos')));
  });
});
