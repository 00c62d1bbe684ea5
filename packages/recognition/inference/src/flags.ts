// The flags of the commands that use a model (evaluate, embed, search, compare, api) are declared here once. The
// `circlet` commands, the library and the worker's subcommands share them, so this file must not load TensorFlow.
import { type Flag, integerParser, section, WorkerUsageError } from '@circlet/common';
import { kList, reRankingOf } from './evaluate/protocol-flags.ts';

/** Returns the `parse` of a flag whose value is an integer in a range. */
export function integer(min: number, max?: number): NonNullable<Flag['parse']> {
  return (flag, value) => integerParser(WorkerUsageError)(flag, value, min, max);
}

function numeric(flag: string, value: unknown): number {
  const text = String(value);
  if (text.trim() !== '' && Number.isFinite(Number(text))) return Number(text);
  throw new WorkerUsageError(`${flag}: expected a number, got '${text}'`);
}

export const MODEL: Flag = {
  name: 'model',
  value: 'FILE',
  help: 'Model file, the folder or s3:// URL of a run or checkpoint, an ONNX file, or hf://OWNER/NAME',
  default: 'runs/latest',
};

export const PLUGIN: Flag = {
  name: 'plugin',
  value: 'FILE',
  help: 'Load a file that defines backbones, losses, data sets or transforms (docs/train/extending.md); may be repeated',
  isRepeatable: true,
};

export const KIND: Flag = {
  name: 'kind',
  value: 'NAME',
  help: 'Format of the data set (docs/train/data.md)',
  default: 'auto',
};

const CLASS_LEVEL: Flag = {
  name: 'class-level',
  value: 'LEVEL',
  help: 'Level of nested folders that is the class: 1 for PERSON/VISIT, last for FAMILY/MEMBER, name for VISIT/PERSON; default: auto',
};

export const LABEL_FLAGS: readonly Flag[] = section('Labels (docs/train/data.md)', [
  {
    name: 'layout',
    value: 'NAME',
    help: 'Take labels from class folders (classes), from class folders in train, val and so on (splits), or from file names (names); default: auto',
  },
  CLASS_LEVEL,
  {
    name: 'unknown-labels',
    value: 'LABEL,…',
    help: 'Labels that mean "not identified", whose images are left out, or keep for none; default: auto (unknown, -1 and the like)',
  },
  {
    name: 'name-pattern',
    value: 'REGEX',
    help: 'Pattern that finds the identity and the camera in file names, as in ^(?<id>\\d+)_cam(?<camera>\\d+)',
  },
  {
    name: 'camera-pattern',
    value: 'REGEX',
    help: 'Pattern that finds the camera in file names, as _c(\\d) does for Market-1501',
  },
  {
    name: 'columns',
    value: 'ROLE=NAME,…',
    help: 'Columns of a table that are not recognised, as in path=file,label=sku',
  },
  { name: 'image-root', value: 'FOLDER', help: 'Folder that holds the images of a table; default: the table’s folder' },
]);

const FLIP: Flag = { name: 'flip', help: 'Add the embedding of the mirrored image, as face protocols do' };

export const OUTSIDE_LINKS: Flag = {
  name: 'outside-links',
  help: 'Follow symbolic links that lead out of the image folder',
};

export const DEVICE: Flag = {
  name: 'device',
  value: 'auto|cpu|gpu',
  help: 'Device to compute on; auto is a GPU when one is visible. An unusable GPU is an error',
  default: 'auto',
};

const PRECISION: Flag = {
  name: 'precision',
  value: 'fp32|bf16|fp16|auto',
  help: 'Precision to compute in; bf16 is faster on hardware that has it, and changes embeddings by about 0.01. auto is bf16 there',
  default: 'fp32',
  parse(flag, value) {
    if (['fp32', 'bf16', 'fp16', 'auto'].includes(value as string)) return value;
    throw new WorkerUsageError(`${flag}: expected fp32, bf16, fp16 or auto, got '${String(value)}'`);
  },
};

export const THREADS: Flag = {
  name: 'threads',
  value: 'N',
  help: 'CPU threads for each process; default: an equal share of the cores',
};

/** The commands in this file take `--threads` as a checked integer, whereas `THREADS` leaves its value unparsed. */
export const TASK_THREADS: Flag = { ...THREADS, parse: integer(1) };

export const EVALUATE_FLAGS: readonly Flag[] = [
  MODEL,
  PLUGIN,
  { name: 'data', value: 'PATH', help: 'Images to evaluate on; default: the held-out classes of the training data' },
  { name: 'kind', value: 'NAME', help: 'Format of the data set (docs/train/data.md); default: auto' },
  OUTSIDE_LINKS,
  {
    name: 'protocol',
    value: 'NAME',
    help: 'Protocol: retrieval, verification, re-identification, templates (IJB 1:1), identification (IJB 1:N) or megaface; default: verification if there are pairs, else retrieval',
  },
  { name: 'pairs', value: 'FILE', help: 'List of pairs to verify, such as LFW’s pairs.txt or lines of PATH PATH 0|1' },
  {
    name: 'sphereface',
    help: 'Score listed pairs as SphereFace’s LFW code does: append the mirrored image’s embedding, subtract the mean, and scan finer thresholds',
  },
  { name: 'split', value: 'val|test', help: 'Split to evaluate, of data that has both; default: test' },
  FLIP,
  {
    name: 'ks',
    value: 'LIST',
    help: 'Further values of K for Recall@K or CMC@K, as in 1,10,100,1000',
    parse: (_flag, value) => kList(value as string),
  },
  {
    name: 're-rank',
    value: 'K1,K2,LAMBDA',
    help: 'Apply k-reciprocal re-ranking in re-identification, as in 20,6,0.3',
    parse: (_flag, value) => reRankingOf(value as string),
  },
  {
    name: 'single-shot',
    help: 'Compute CMC over galleries with one image of each person, as CUHK03’s classic protocol does',
  },
  {
    name: 'curve',
    value: 'FILE',
    help: 'Write the points of the ROC and DET curves (verification, templates and megaface)',
  },
  {
    name: 'save-threshold',
    help: 'Calibrate the threshold for “same or different” on these images or pairs, and store it in the model file',
  },
  { name: 'keep-copies', help: 'Score copies of images too, as the protocols of published benchmarks do' },
  {
    name: 'include-trained',
    help: 'Also score the classes that the model was trained on, and let their threshold replace a stored one',
  },
  {
    name: 'part',
    value: 'K/N',
    help: 'Count only the K-th of N parts of MegaFace’s distractors, to spread them over hosts',
  },
  { name: 'counts', value: 'FILE', help: 'File that receives the counts of --part' },
  { name: 'merge', value: 'FILE,FILE…', help: 'Compute the MegaFace metrics from the counts of all parts' },
  { name: 'json', help: 'Print the metrics as one JSON object on the last line' },
  TASK_THREADS,
  DEVICE,
  PRECISION,
  ...LABEL_FLAGS,
];

export const EMBED_FLAGS: readonly Flag[] = [
  MODEL,
  PLUGIN,
  {
    name: 'images',
    value: 'PATH',
    help: 'Images to embed: a data set (docs/train/data.md), a folder or one image',
    isRequired: true,
  },
  {
    name: 'output',
    value: 'FILE',
    help: 'File to write, ending in .npy, .safetensors or .jsonl (docs/use/file-formats.md)',
    isRequired: true,
  },
  KIND,
  OUTSIDE_LINKS,
  FLIP,
  { name: 'raw', help: 'Write the embeddings without L2 normalization' },
  {
    name: 'max-broken',
    value: 'N',
    help: 'Most unreadable images to skip before failing; default: the recipe’s',
    parse: integer(0),
  },
  {
    name: 'json',
    help: 'Print the numbers of rows and unreadable images, and the speed, as one JSON object on the last line',
  },
  TASK_THREADS,
  DEVICE,
  PRECISION,
  ...LABEL_FLAGS,
];

export const SEARCH_FLAGS: readonly Flag[] = [
  {
    name: 'index',
    value: 'PATH',
    help: 'Index that index add filled, embeddings file that embed wrote, or a folder or data set to embed first',
    isRequired: true,
  },
  { name: 'query', value: 'PATH', help: 'Query images: one image, a folder or a data set', isRequired: true },
  {
    name: 'model',
    value: 'FILE',
    help: 'Model or run that embeds the queries; default: the one that made the index. An index of images needs it',
  },
  { name: 'k', value: 'N', help: 'Number of neighbours for each query', default: '10', parse: integer(1) },
  { name: 'gallery', value: 'FILE', help: 'Write the results with their pictures as one self-contained HTML page' },
  {
    name: 'images',
    value: 'PATH',
    help: 'Location of the index’s images, for the gallery; default: where they were embedded',
  },
  OUTSIDE_LINKS,
  CLASS_LEVEL,
  { name: 'json', help: 'Print each query with its neighbours as one JSON object on the last line' },
  PLUGIN,
  TASK_THREADS,
  DEVICE,
  PRECISION,
];

export const COMPARE_FLAGS: readonly Flag[] = [
  MODEL,
  {
    name: 'threshold',
    value: 'COSINE',
    help: 'Similarity from which two images count as the same; default: the model’s',
    parse: numeric,
  },
  {
    name: 'far',
    value: 'RATE',
    help: 'Use the model’s stricter threshold for this false accept rate: 0.01, 0.001 or 0.0001',
    parse: numeric,
  },
  { name: 'json', help: 'Print the answer, the similarity, the threshold and its error rates as one JSON object' },
  PLUGIN,
  TASK_THREADS,
  DEVICE,
  PRECISION,
];

const MAX_BATCH: Flag = {
  name: 'max-batch',
  value: 'N',
  help: 'Most images in one forward pass',
  default: '16',
  parse: integer(1, 1_024),
};

const MIN_FACE_SIZE: Flag = {
  name: 'min-face-size',
  value: 'PIXELS',
  help: 'Ignore faces that are smaller than this, which makes large photos much faster',
  parse: integer(1, 65_535),
};

export const LOAD_MODEL_FLAGS: readonly Flag[] = [
  { name: 'model', value: 'FILE', help: MODEL.help, isRequired: true },
  PLUGIN,
  TASK_THREADS,
  DEVICE,
  PRECISION,
  MAX_BATCH,
  MIN_FACE_SIZE,
];

export const API_FLAGS: readonly Flag[] = [
  MODEL,
  {
    name: 'index',
    value: 'PATH',
    help: 'Index to enrol in and identify with: a new folder, one that index add filled, or a postgres:// URL. An embeddings file or a folder of images can only be searched',
  },
  OUTSIDE_LINKS,
  CLASS_LEVEL,
  PLUGIN,
  TASK_THREADS,
  DEVICE,
  PRECISION,
  ...section('Access', [
    {
      name: 'host',
      value: 'ADDRESS',
      help: 'Address to listen on. Any but a loopback address needs --token-file',
      default: '127.0.0.1',
    },
    {
      name: 'port',
      value: 'N',
      help: 'Port to listen on; 0 picks a free one',
      default: '8000',
      parse: integer(0, 65_535),
    },
    {
      name: 'token-file',
      value: 'FILE',
      help: 'File with the bearer token that every route but /health, /openapi.json and the page requires',
    },
    {
      name: 'read-token-file',
      value: 'FILE',
      help: 'File with a second token, which cannot change the index; needs --token-file',
    },
    { name: 'cert', value: 'FILE', help: 'TLS certificate in PEM format' },
    { name: 'key', value: 'FILE', help: 'Private key of the TLS certificate' },
    {
      name: 'allow-origin',
      value: 'ORIGIN',
      help: 'Let the web pages of this origin call the routes that change nothing; may be repeated. * is any origin, and needs --token-file',
      isRepeatable: true,
    },
    {
      name: 'allow-write-origin',
      value: 'ORIGIN',
      help: 'Let the web pages of this origin also enrol and remove; may be repeated, and needs --token-file',
      isRepeatable: true,
    },
  ]),
  ...section('Limits', [
    MAX_BATCH,
    MIN_FACE_SIZE,
    {
      name: 'max-queue',
      value: 'N',
      help: 'Most images in work at once; further requests get status 503',
      default: '256',
      parse: integer(2),
    },
    {
      name: 'max-body',
      value: 'MIB',
      help: 'Largest request body in MiB; a larger one gets status 413',
      default: '32',
      parse: integer(1, 256),
    },
    {
      name: 'body-timeout',
      value: 'SECONDS',
      help: 'Time in which a request body must arrive; a slower one gets status 408',
      default: '10',
      parse: integer(1, 3_600),
    },
  ]),
];
