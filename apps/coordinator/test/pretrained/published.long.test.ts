import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { failure, naming, usageError } from '@circlet/testing/matchers';
import { type MockHub, startMockHub } from '@circlet/testing/mock-hub';
import { pattern } from '@circlet/testing/network-values';
import { embedWithOnnxRuntime } from '@circlet/testing/onnx-runtime';
import { standInDetector, standInPhoto } from '@circlet/testing/stand-in-detector';
import { standInModel } from '@circlet/testing/stand-in-model';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { exportModel } from '../../src/cli/commands/export.ts';
import { chooseTraining } from '../../src/operations/choose-training.ts';
import type { TrainOptions } from '../../src/operations/train-request.ts';
import { convertWeights, importedModel } from '../../src/operations/import-weights.ts';
import { loadModel } from '../../src/operations/load-model.ts';
import { enrol } from '../../src/operations/enrol.ts';
import { readStoredRecipe } from '../../src/cluster/settings/effective-recipe.ts';
import { SFACE, YUNET } from '../../src/cluster/settings/pinned-files.ts';

const home = mkdtempSync(join(tmpdir(), 'circlet-published-'));
const at = (name: string): string => join(home, name);
const context = { signal: new AbortController().signal };
const FILES = { [SFACE.file]: standInModel(), [YUNET.file]: Buffer.from(standInDetector()) };
let hub: MockHub;
let warnings: string[];
const log = (level: string, text: string): void => void (level === 'warn' && warnings.push(text));

beforeAll(async () => {
  hub = await startMockHub({
    ...FILES,
    'config.json': Buffer.from('{"model_type": "dinov2"}'),
    'preprocessor_config.json': Buffer.from('{"size": 256, "image_mean": 0.5, "image_std": 0.5}'),
    'model.safetensors': Buffer.alloc(8),
  });
  hub.intercept = (_server, request) => {
    request.url = request.url?.replace(/^\/(opencv|facebook)\/[\w-]+/, '/acme/net');
    return false;
  };
  // TensorFlow is installed in the usual cache.
  vi.stubEnv('CIRCLET_TENSORFLOW_DIR', locateRuntime().directory);
  const timeouts = { HF_HUB_ETAG_TIMEOUT: '120', HF_HUB_DOWNLOAD_TIMEOUT: '120' };
  const variables = { XDG_CACHE_HOME: at('cache'), HF_HUB_CACHE: at('hub'), HF_ENDPOINT: hub.endpoint, ...timeouts };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  for (let photo = 0; photo < 32; photo++) {
    const person = photo % 8;
    mkdirSync(at(`people/p${person}`), { recursive: true });
    writeFileSync(at(`people/p${person}/${photo}.ppm`), standInPhoto([{ person, row: photo % 3, column: 2 }], photo));
  }
});
beforeEach(() => void (warnings = []));
afterAll(async () => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  await hub[Symbol.asyncDispose]();
  rmSync(home, { recursive: true });
});

it('gives a BGR model that scales its own input the embedding of ONNX Runtime, and exports that order', async () => {
  writeFileSync(at('bgr.onnx'), standInModel());
  await convertWeights({ weights: at('bgr.onnx'), bgr: true, out: at('bgr'), names: 'auto' }, log);
  const noise = pattern(1, 112 * 112 * 3);
  const rgb = Uint8Array.from(noise, (value, index) => 20 + 80 * (index % 3) + 20 * value + ((index / 700) | 0));
  await using model = await loadModel({ model: at('bgr'), threads: 1, maxBatch: 1 });
  const embedding = await model.embed(Buffer.concat([Buffer.from('P6 112 112 255\n'), rgb]));

  vi.spyOn(process.stdout, 'write').mockReturnValueOnce(true).mockReturnValueOnce(true).mockReturnValueOnce(true);
  await exportModel({ model: at('bgr'), format: 'onnx', out: at('exported.onnx') });
  const values = Float32Array.from(rgb, (_, index) => rgb[index + 2 - 2 * (index % 3)] as number);
  const expected = [...(await embedWithOnnxRuntime(readFileSync(at('exported.onnx')), values, [112, 112, 3])).values];
  expect([...embedding]).toEqual(expected.map((value) => expect.closeTo(value / Math.hypot(...expected), 4) as number));
  const again = readStoredRecipe(join(await importedModel(at('exported.onnx'), log), 'recipe.yaml'));
  expect(again.data.normalization).toEqual({ mean: [0], deviation: [1], bgr: true });
  expect(warnings).toEqual([]);
});

it('warns at every use of a model that gives different pictures one embedding', async () => {
  // This hides the scaling from the import.
  writeFileSync(at('hidden.onnx'), standInModel({ front: [['Abs'], ['Sub', [127.5]], ['Mul', [1 / 128]]] })); // prettier-ignore
  for (let use = 0; use < 2; use++) {
    await importedModel(at('hidden.onnx'), log);
    expect(warnings.splice(0)).toEqual([naming('ImageNet'), naming('same embedding')]);
  }
});

describe('the default face model', () => {
  const startOfTraining = async (): Promise<unknown> => {
    const flags = { detector: at('yunet.onnx'), check: true, threads: 1 } as TrainOptions;
    const { recipe } = await chooseTraining(at('people'), flags, log, undefined, undefined);
    return (recipe.model as { initialWeights: string }).initialWeights;
  };
  const pin = (pinned: typeof SFACE): void => {
    const hash = createHash('sha256').update(FILES[pinned.file] ?? '');
    vi.spyOn(pinned, 'sha256', 'get').mockReturnValue(hash.digest('hex'));
  };

  it('is refused if its hash or the detector’s differs, and no other model stands in for it', async () => {
    await expect(importedModel(SFACE.url, log)).rejects.toEqual(usageError(SFACE.sha256, '--faces'));
    writeFileSync(at('yunet.onnx'), standInDetector());
    await expect(startOfTraining()).rejects.toEqual(usageError(SFACE.sha256));
    pin(SFACE);
    await expect(importedModel(SFACE.url, log)).rejects.toEqual(failure('CIRCLET_DATA_DETECTOR', YUNET.sha256));
  });

  it('enrols people and starts training, and needs the Hub only once', async () => {
    [SFACE, YUNET].forEach(pin);
    await importedModel(SFACE.url, log);
    expect(warnings).toEqual([naming('Apache-2.0', 'training data')]);
    hub.requests.length = 0;
    const { added } = await enrol([at('people')], { index: at('staff'), faces: true, threads: 1 }, context);
    expect([added.length, hub.requests.length]).toEqual([32, 0]);
    expect(await startOfTraining()).toBe(`${SFACE.url}@${hub.commit}/${SFACE.file}`);
  });

  it('decides by its makers’ threshold until it has another', async () => {
    const { calibration } = await enrol([at('people/p0')], { index: at('one'), label: 'a', faces: true }, context);
    expect(calibration).toMatchObject({ threshold: 0.363, basis: 'fallback', falseIdentificationRate: null });
    writeFileSync(at('sface.onnx'), standInModel());
    const flags = { weights: at('sface.onnx'), faces: true, detector: at('yunet.onnx'), names: 'auto' };
    await convertWeights({ ...flags, out: at('local') }, log);
    await using model = await loadModel({ model: at('local'), threads: 1, maxBatch: 1 });
    const photo = at('people/p0/0.ppm');
    expect(await model.compare(photo, photo)).toMatchObject({ same: true, threshold: 0.363, falseAcceptRate: null });
  });

  it('is not replaced by a model that finds no faces', async () => {
    const flags = { index: at('other'), model: at('bgr'), faces: true };
    await expect(enrol([at('people')], flags, context)).rejects.toEqual(usageError('--faces', at('bgr')));
  });
});
