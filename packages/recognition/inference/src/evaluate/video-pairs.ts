import type { ImageDataset } from '@circlet/data';
import {
  evaluateListedPairs,
  type ListedPairsScores,
  locateVideoPairs,
  type PairList,
  PairListError,
  templateEmbeddings,
} from '@circlet/evaluation';
import { readsOf } from '@circlet/data/internal';
import type { Scoring } from './scoring.ts';

/**
 * Returns the verification of listed pairs of videos, as in YouTube Faces. A video's embedding is the mean over its
 * intact frames, which `templateEmbeddings` computes as it does for any set of images.
 * @throws PairListError if a video is missing or has no readable frame
 */
export function videoPairs(list: PairList, dataset: ImageDataset): Scoring<ListedPairsScores> {
  const ids = dataset.items.map(({ id }) => id);
  // `frames` has each frame's index in the data set, `videoOfFrame` its video, and `pairs` two videos for each pair.
  const { images: frames, videos: videoOfFrame, pairs, same } = locateVideoPairs(list, ids, dataset.name);
  const videoOf = new Map(Array.from(frames, (frame, at) => [frame, videoOfFrame[at] as number]));
  return {
    items: frames,
    score({ embeddings_ND, items_N: intactFrames_N, dimension }) {
      const { embeddings, templates } = templateEmbeddings({
        embeddings: embeddings_ND,
        dimension,
        templates: intactFrames_N.map((frame) => videoOf.get(frame) as number),
        media: new Uint8Array(intactFrames_N.length), // All frames are in one group, so they have equal weight.
        keepNorms: false,
      });
      assertAllEmbedded(dataset, list, pairs, templates);
      const scores = evaluateListedPairs({ embeddings, dimension, pairs, same, numFolds: list.numFolds });
      const video = 'the mean of the unit embeddings of its frames, scaled to length 1';
      return Promise.resolve({ ...scores, conventions: { ...scores.conventions, video } });
    },
  };
}

/** A pair cannot be skipped, because the folds would shift and the score would not be comparable. */
function assertAllEmbedded(dataset: ImageDataset, list: PairList, pairs: Int32Array, embedded: Int32Array): void {
  const embeddedVideos = new Set(embedded);
  const firstMissing = pairs.findIndex((video) => !embeddedVideos.has(video));
  const pair = list.pairs[Math.floor(firstMissing / 2)];
  if (pair === undefined) return; // No video is missing, so `findIndex` gave -1.
  const { name, number } = firstMissing % 2 === 0 ? pair.first : pair.second;
  throw (
    readsOf(dataset).lastSkip() ??
    new PairListError(pair.line, `all frames of the video ${name}/${number} are unreadable; repair one of them`)
  );
}
