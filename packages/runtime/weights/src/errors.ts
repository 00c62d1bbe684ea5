import { CircletError, readable } from '@circlet/common';
import { writeRemedy } from '@circlet/common/internal/files';

/** A message is cut to this length, because it quotes tensor names and system errors. */
const MAX_CHARACTERS = 3_000;
/** Each name in a list is cut to this length. */
const MAX_NAME_CHARACTERS = 120;
/** A list in a message shows this many names, and counts the rest. */
const MAX_NAMES = 10;

/** The base class of this package's errors. `path` is the file that the error is about. */
export abstract class WeightsError extends CircletError {
  abstract override readonly code: `CIRCLET_WEIGHTS_${string}`;
  readonly path: string;

  constructor(path: string, message: string, options?: ErrorOptions) {
    super(readable(message, MAX_CHARACTERS), options);
    this.path = path;
  }
}

/** There is no file, or the system refuses to read it. */
export class WeightsUnreadableError extends WeightsError {
  readonly code = 'CIRCLET_WEIGHTS_UNREADABLE';

  constructor(path: string, reason: string, options?: ErrorOptions) {
    super(path, `cannot read weights from ${path}: ${reason}; check the path and its permissions`, options);
  }
}

/** The file is not laid out as its format says, or is larger than such files are. */
export class WeightsFormatError extends WeightsError {
  readonly code = 'CIRCLET_WEIGHTS_FORMAT';

  constructor(path: string, format: string, problem: string, options?: ErrorOptions) {
    super(path, `${path} is not a readable ${format}: ${problem}; copy or save it again`, options);
  }
}

/** The file uses a variant of its format that Circlet does not read. */
export class WeightsUnsupportedError extends WeightsError {
  readonly code = 'CIRCLET_WEIGHTS_UNSUPPORTED';

  constructor(path: string, what: string, remedy: string, options?: ErrorOptions) {
    super(path, `${path} ${what}; ${remedy}`, options);
  }
}

/** The differences between a file and a network, like those that `load_state_dict` reports. */
export interface WeightDifferences {
  readonly missing: readonly string[];
  /** The tensors of the file that the network does not have. */
  readonly unexpected: readonly string[];
  /** One message for each shape mismatch. */
  readonly shapes: readonly string[];
}

/** The weights belong to another network, or use another naming scheme. Nothing was loaded. */
export class WeightsMismatchError extends WeightsError {
  readonly code = 'CIRCLET_WEIGHTS_MISMATCH';
  readonly differences: WeightDifferences;

  constructor(path: string, network: string, names: string, differences: WeightDifferences) {
    super(
      path,
      `${path} does not fit ${network} with ${names} names: ${describe(differences)}; ` +
        mismatchRemedy(network, differences),
    );
    this.differences = differences;
  }
}

/** The ONNX graph differs from the network, or uses ops that cannot be compared. Nothing was loaded. */
export class WeightsStructureError extends WeightsError {
  readonly code = 'CIRCLET_WEIGHTS_STRUCTURE';
  /** The first place where they differ. */
  readonly place: string;

  /** @param byNames The differences that an earlier attempt to match by names found. */
  constructor(path: string, network: string, place: string, byNames?: WeightDifferences) {
    super(
      path,
      `${path} does not compute what ${network} does: ${place}; ` +
        (byNames === undefined ? '' : `by names, ${describe(byNames)}; `) +
        "choose the recipe of the network in the file, or pass --set=model.backbone=onnx to use the file's own graph",
    );
    this.place = place;
  }
}

/** The file cannot be written. */
export class WeightsWriteError extends WeightsError {
  readonly code = 'CIRCLET_WEIGHTS_WRITE';

  constructor(path: string, reason: string, options?: ErrorOptions) {
    const remedy = options ? `${writeRemedy(options.cause)}, or choose another path` : 'choose another format';
    super(path, `could not write ${path} (${reason}); ${remedy}`, options);
  }
}

/** A plugin's backbone uses an op, or a form of it, that the exported formats have no translation for. */
export class UnsupportedOpError extends WeightsError {
  readonly code = 'CIRCLET_WEIGHTS_UNSUPPORTED_OP';
  /** The tfjs kernel, and what is special about its use. */
  readonly op: string;

  constructor(
    op: string,
    remedy: string = 'Use the ops that docs/train/extending.md lists, or export the weights with --format=safetensors.',
  ) {
    super('', `the backbone cannot be exported, because it uses the op ${op}. ${remedy}`);
    this.name = 'UnsupportedOpError';
    this.op = op;
  }
}

function mismatchRemedy(network: string, { unexpected }: WeightDifferences): string {
  if (unexpected.some((name) => /\bprobe\.weight$/.test(name))) {
    return 'the file has a linear layer after its backbone, so pass --set=model.whitening=true to fine-tune it, or --set=model.linearProbe=true';
  }
  if (unexpected.some((name) => /\bpool(_layer)?\.p$/.test(name)) && unexpected.length === 1) {
    return 'the file has a learned pooling, so pass --set=model.pooling=gem-learned';
  }
  return network.startsWith('vit-')
    ? 'set size, patchSize, pretrainedImageSize, layerScale and registers under model.vit to those of the model in the file'
    : 'choose the recipe of the network in the file or another naming scheme, or export the network as ONNX';
}

function describe({ missing, unexpected, shapes }: WeightDifferences): string {
  const parts = [
    ...(missing.length === 0 ? [] : [`${missing.length} missing: ${listOf(missing)}`]),
    ...(unexpected.length === 0 ? [] : [`${unexpected.length} unexpected: ${listOf(unexpected)}`]),
    ...(shapes.length === 0 ? [] : [`${shapes.length} with a different shape: ${listOf(shapes)}`]),
  ];
  return parts.join('; ');
}

/** Lists the first `maxNames` names, escaped and truncated, and counts the rest. */
export function listOf(names: readonly string[], maxNames: number = MAX_NAMES): string {
  const shown = names.slice(0, maxNames).map((name) => readable(name, MAX_NAME_CHARACTERS));
  return `${shown.join(', ')}${names.length > shown.length ? ` and ${names.length - shown.length} more` : ''}`;
}
