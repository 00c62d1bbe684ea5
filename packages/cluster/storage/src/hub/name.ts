import { existsSync } from 'node:fs';
import { UsageError } from '@circlet/common';

/** A model on the Hugging Face Hub. */
export interface HubName {
  /** `OWNER/NAME`. */
  readonly repo: string;
  /** A branch, a tag or a full commit hash. */
  readonly revision: string;
  /** The path of an ONNX file in the repository, if the name has one. */
  readonly file?: string;
}

const SCHEME = 'hf://';
/** An owner or a name has at most 96 characters, and neither begins nor ends with `.` or `-`. */
const SEGMENT = String.raw`\w(?:[\w.-]{0,94}\w)?`;
/** This captures the repository and the revision of `OWNER/NAME[@REVISION]`. */
const NAME = new RegExp(String.raw`^(${SEGMENT}/${SEGMENT})(?:@(\w[\w.+-]*(?:/\w[\w.+-]*)*))?$`);
/** This matches `OWNER/NAME[@REVISION]/PATH.onnx`, where only a revision such as `refs/pr/1` may have slashes. */
const NAME_WITH_FILE = new RegExp(
  String.raw`^(${SEGMENT}/${SEGMENT})(?:@((?:refs/\w+/)?\w[\w.+-]*))?/((?:\w[\w.+-]*/)*\w[\w.+-]*\.onnx)$`,
);
const WEIGHTS_EXTENSION = /\.(safetensors|pth?|bin|ckpt|onnx|tar|pkl|zip)$/i;
const USUAL_FOLDER = /^(runs?|models?|weights|checkpoints?|ckpts?|pretrained|data|out|outputs?|tmp)\//i;

export function isHubUrl(source: string): boolean {
  return source.startsWith(SCHEME);
}

/**
 * Returns the `hf://` URL that a user's text stands for, or null when the text is a path.
 *
 * A bare `owner/name` is a path when `owner` exists here or is a usual name of a folder, or when `name` ends like a file of weights.
 * A typing mistake in such a path is therefore reported as a missing file, and the hub is not asked.
 */
export function hubUrlOf(source: string): string | null {
  if (isHubUrl(source)) return source;
  const [, repo] = NAME.exec(source) ?? [];
  if (repo === undefined || WEIGHTS_EXTENSION.test(source) || USUAL_FOLDER.test(source)) return null;
  return existsSync(repo.slice(0, repo.indexOf('/'))) ? null : SCHEME + source;
}

/** Parses `hf://OWNER/NAME[@REVISION][/FILE.onnx]`. @throws UsageError */
export function parseHubUrl(url: string): HubName {
  const name = url.slice(SCHEME.length);
  const [, repo, revision = 'main', file] = NAME_WITH_FILE.exec(name) ?? NAME.exec(name) ?? [];
  // The cache joins owner and name with `--`, so the hub allows it in neither.
  if (repo === undefined || /--|\.\./.test(repo)) {
    throw new UsageError(
      `${JSON.stringify(url)} is not the name of a model. Write hf://OWNER/NAME, hf://OWNER/NAME@REVISION or hf://OWNER/NAME/FILE.onnx, such as hf://timm/resnet18.a1_in1k.`,
    );
  }
  return { repo, revision, ...(file !== undefined && { file }) };
}

export function isCommitHash(revision: string): boolean {
  return /^[0-9a-f]{40}$/.test(revision);
}
