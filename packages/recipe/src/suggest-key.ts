import { allKeys } from './json-schema.ts';
import { nearest } from './nearest.ts';

/** Maps the names that other frameworks use, in lower case without separators, to keys of the recipe. */
const USUAL_NAMES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'optimizer.learningRate': ['lr', 'baselr'],
    'optimizer.weightDecay': ['wd'],
    'optimizer.clipNorm': ['clipgrad', 'gradclip', 'maxgradnorm', 'gradientclipval'],
    'batch.global': ['batchsize', 'globalbatchsize'],
    'batch.shardSize': ['microbatch', 'microbatchsize'],
    'model.initialWeights': ['pretrained', 'pretrainedweights', 'weights'],
    'model.embeddingDimension': ['embeddingdim', 'embeddingsize', 'embeddim'],
    'model.inputShape': ['imagesize', 'imgsize', 'inputsize'],
    'model.backbone': ['arch'],
    'data.source': ['datadir', 'dataroot', 'dataset', 'root', 'path'],
    'data.decoders': ['numworkers'],
    'data.normalization.deviation': ['std'],
    schedule: ['scheduler', 'lrscheduler'],
    movingAverage: ['ema'],
    epochs: ['numepochs', 'maxepochs'],
    maxSteps: ['steps'],
  }).flatMap(([key, names]) => names.map((name) => [name, key] as const)),
);

/** Suggests a key for an unknown one: by another framework's name, else by an equal last part, else by spelling. */
export function suggestKey(path: readonly PropertyKey[]): string | undefined {
  const plain = (parts: readonly PropertyKey[]): string => parts.join('').replace(/[_-]/g, '').toLowerCase();
  const last = plain(path.slice(-1));
  const usual = USUAL_NAMES.get(plain(path)) ?? USUAL_NAMES.get(last);
  const keys = allKeys().filter((key) => key !== path.join('.'));
  return usual ?? keys.find((key) => plain(key.split('.').slice(-1)) === last) ?? nearest(path.join('.'), keys);
}
