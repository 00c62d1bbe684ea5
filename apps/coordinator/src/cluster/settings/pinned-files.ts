// The models that `--faces` downloads by itself. Their hashes are pinned, so that a changed file is never used unasked.
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { CircletError, messageOf, UsageError } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { HubModel, type HubOptions } from '@circlet/storage';

interface PinnedFile {
  readonly url: string;
  readonly file: string;
  readonly sha256: string;
}

export const YUNET: PinnedFile = {
  url: 'hf://opencv/face_detection_yunet',
  file: 'face_detection_yunet_2023mar.onnx',
  sha256: '8f2383e4dd3cfbb4553ea8718107fc0423210dc964f9f4280604804ed2552fa4',
};

export const SFACE: PinnedFile = {
  url: 'hf://opencv/face_recognition_sface',
  file: 'face_recognition_sface_2021dec.onnx',
  sha256: '0ba9fbfa01b5270c96627c4ef784da859931e02f04419c829e83484087c34e79',
};

/** OpenCV's `sface.py` takes two faces for one person from this cosine on. It states no error rates. */
export const SFACE_THRESHOLD = 0.363;

export const SFACE_NOTICE =
  'The face model is SFace, which OpenCV publishes under the Apache-2.0 licence. Its makers do not disclose its training data, so check that you may use it (docs/use/faces.md#check-the-licences-and-the-law).';

/** Returns the path of a repository's file, and checks its hash if one is given. @throws Error with only the reason */
export async function fetchPinned(hub: HubModel, file: string, sha256: string | null): Promise<string> {
  const path = await hub.fetchFile(file).catch((cause: unknown) => {
    throw new Error(faultOf(cause), { cause });
  });
  if (path === null) throw new Error('the file is not there');
  const found = createHash('sha256')
    .update(await readFile(path))
    .digest('hex');
  if (sha256 !== null && found !== sha256) throw new Error(`${path} has the SHA-256 ${found} instead of ${sha256}`);
  return path;
}

/** Describes a failed download without the remedy in a HubError's message, which is about other models. */
function faultOf(error: unknown): string {
  if (!(isInstance(error, Error) && 'fault' in error)) return messageOf(error);
  const fault = String(error.fault);
  return error.cause === undefined ? fault : `${fault}: ${messageOf(error.cause)}`;
}

/** Downloads and verifies SFace, and returns the URL of its file with the commit. @throws UsageError */
export async function fetchSface(options: HubOptions): Promise<string> {
  const hub = new HubModel(`${SFACE.url}/${SFACE.file}`, options);
  await fetchPinned(hub, SFACE.file, SFACE.sha256).catch((cause: Error) => {
    const message = `The face model cannot be downloaded from ${SFACE.url}: ${messageOf(cause)}. Get ${SFACE.file} from there or from github.com/opencv/opencv_zoo, and ${YUNET.file} too. Then import the first with --faces --detector=${YUNET.file} (docs/use/faces.md#use-other-weights).`;
    // An outage is no mistake of the command, so a scheduler tries again.
    const { cause: hubError } = cause;
    const isOutage = hubError instanceof CircletError && hubError.code === 'CIRCLET_HUB_UNAVAILABLE';
    throw isOutage ? Object.assign(hubError, { message }) : new UsageError(message, { cause });
  });
  // The fetch has resolved the revision, so `hub.url` now names the exact commit.
  return hub.url;
}
