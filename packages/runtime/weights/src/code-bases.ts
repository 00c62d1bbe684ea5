// A state dict has no layer without parameters, such as a ReLU or a pooling. Its names tell which code base wrote it,
// and that code base's network has the rest.
import type { WeightsFile } from './read-weights.ts';

/** Values by recipe key. */
type Settings = Readonly<Record<string, string | number | readonly number[]>>;

export interface CodeBase {
  readonly name: string;
  /** The code or the file fixes these. */
  readonly fixed: Settings;
  /** The code base's own configurations use these, but its users may have changed them. */
  readonly usual: Settings;
}

const IMAGENET_NORMALIZATION = {
  'data.normalization.mean': [123.675, 116.28, 103.53],
  'data.normalization.deviation': [58.395, 57.12, 57.375],
};
const RESNET = { ...IMAGENET_NORMALIZATION, 'model.pooling': 'average' };
const STRETCHED = { 'data.resize.fit': 'fill', 'data.resize.cropFraction': 1, 'data.resize.kernel': 'pil-bilinear' };
const PADDED_STEM = { 'model.stemPool': 'padded' };
const NUM_IMAGENET_CLASSES = 1000;

/** Returns the code base whose names a file has, or null if they tell none. A file of Circlet's states its own network. */
export function codeBaseOf({ tensors, metadata, graph }: WeightsFile, backbone: string): CodeBase | null {
  const isOwn = metadata['format'] === 'circlet' || Object.keys(metadata).some((key) => key.startsWith('circlet.'));
  if (isOwn || graph !== null) return null;
  const find = (pattern: RegExp) => [...tensors].find(([name]) => pattern.test(name))?.[1];
  const has = (pattern: RegExp): boolean => find(pattern) !== undefined;
  const stored = storedNormalization(find(/(^|\.)(pixel_)?mean$/)?.values, find(/(^|\.)(pixel_)?std$/)?.values);
  const codeBase = (name: string, fixed: Settings, usual: Settings): CodeBase => ({
    name,
    fixed: { ...fixed, ...stored },
    usual,
  });
  const unknown = stored === null ? null : codeBase('the file', {}, {});
  if (backbone === 'vit') return has(/^mask_token$/) ? codeBase('DINOv2', {}, IMAGENET_NORMALIZATION) : unknown;
  if (!/^resnet\d+$/.test(backbone)) return unknown;

  // Many programs have a module `backbone`, so only the head tells fast-reid.
  if (has(/(^|\.)heads\.(bottleneck|bnneck)\./)) {
    const learned = has(/heads\.pool_layer\.p$/) && { 'model.pooling': 'gem-learned' };
    const usual = { ...RESNET, ...STRETCHED, 'data.resize.kernel': 'pil-bicubic', 'model.lastStride': 1 };
    return codeBase('fast-reid', { 'model.stemPool': 'ceil', ...learned }, usual);
  }
  // An `fc` in `base`, or a classifier with a bias, shows another program around torchvision's ResNet, which has the ReLU.
  if (has(/^base\.conv1\.weight$/) && has(/^bottleneck\.weight$/) && !has(/^(base\.fc\.|classifier\.bias$)/)) {
    const usual = { ...RESNET, ...STRETCHED, 'model.lastStride': 1, 'model.stemPool': 'no-relu' };
    return codeBase('reid-strong-baseline', {}, usual);
  }
  if (has(/(^|\.)(bottleneck\.running_mean|pool\.p)$/)) return unknown;
  if (find(/(^|\.)(fc|classifier\.1)\.weight$/)?.shape[0] === NUM_IMAGENET_CLASSES) {
    return codeBase("ImageNet's ResNets", PADDED_STEM, { ...RESNET, 'model.lastStride': 2 });
  }
  if (has(/^conv1\.weight$/) && has(/^classifier\.bias$/) && !has(/^fc\./)) {
    return codeBase('torchreid', PADDED_STEM, { ...RESNET, ...STRETCHED, 'model.lastStride': 2 });
  }
  return unknown;
}

/** Some networks keep their normalization as buffers, for pixels from 0 to 1 or from 0 to 255. */
function storedNormalization(mean: Float32Array | undefined, deviation: Float32Array | undefined): Settings | null {
  if (mean?.length !== 3 || deviation?.length !== 3) return null;
  const scale = [...mean, ...deviation].every((value) => value <= 1) ? 255 : 1;
  const scaled = (values: Float32Array): number[] =>
    Array.from(values, (value) => Number((scale * value).toPrecision(6)));
  return { 'data.normalization.mean': scaled(mean), 'data.normalization.deviation': scaled(deviation) };
}
