import { SAMPLE } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { RunFacts } from '@circlet/report';
import * as z from 'zod';
import type { LoggedEvent } from '../run-folder/run-events.ts';
import type { StoredReport } from './run-files-format.ts';

const SCORED_SETS = z.object({ scores: z.array(z.object({ name: z.string() })), fingerprints: z.array(z.string()) });

/** Describes the images whose scores rank a run: the held-out ones, or else those of its verification sets. */
export function scoredImages(
  { data, validation, seed }: Recipe,
  report: StoredReport | null,
  events: readonly LoggedEvent[],
): RunFacts['scoredImages'] {
  const evaluationOf = (what: string): LoggedEvent['fields'] =>
    events.findLast(({ event, fields }) => event === 'evaluation' && fields['what'] === what)?.fields ?? {};
  if (report?.scores == null) {
    const accuracies = report?.verification ?? report?.lastVerification;
    if (accuracies === undefined) return undefined;
    const evaluation = evaluationOf('verification');
    const { scores = [], fingerprints = [] } = SCORED_SETS.safeParse(evaluation).data ?? {};
    return {
      source: JSON.stringify(Object.keys(accuracies.scores).sort()),
      selection: JSON.stringify([evaluation['numImages']]),
      fingerprints: Object.fromEntries(scores.map(({ name }, at) => [name, fingerprints[at]])),
    };
  }
  const { dataHash, dataFingerprint } = events.findLast(({ event }) => event === 'training')?.fields ?? {};
  // Only the first data set is scored. A prepared set has no hash, but its fingerprint covers its images.
  const ofFirst = typeof dataHash === 'string' ? dataHash.split('+')[0] : undefined;
  const hash = ofFirst || (data.more?.length || report.data.skipped.length > 0 ? undefined : dataFingerprint);
  const isSample = report.conventions.some((text) => text.startsWith(`${SAMPLE}:`));
  const sample = isSample ? [validation.maxImages?.test, validation.sampleSeed ?? seed] : null;
  const { numImages, numClasses } = evaluationOf('unseen');
  return {
    source: data.source ?? '',
    ...(typeof hash === 'string' && { hash }),
    selection: JSON.stringify([data.unseenEvery, data.unseenBy, data.classSides?.test, sample, numImages, numClasses]),
  };
}
