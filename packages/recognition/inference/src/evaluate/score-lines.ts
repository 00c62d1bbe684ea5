import { formatCount, formatScore } from '@circlet/common/format';
import type { TarAtFar } from '@circlet/evaluation';
import type { AnyScores } from './scoring.ts';

type Row = readonly [title: string, value: string, remark?: string];
/** The margin of error of each metric, which is printed after a ±. */
type Margins = Readonly<Record<string, number>>;

/** A convention is a sentence that says how a metric was computed. These are the titles of those with cryptic keys. */
const CONVENTION_TITLES: Readonly<Record<string, string>> = {
  loneQueries: 'queries without a match',
  skippedQueries: 'queries without a match',
  leftOut: 'left out',
  map: 'mAP',
  mapAtR: 'mAP@R',
  cmc: 'CMC',
  reRanking: 're-ranking',
  tarAtFar: 'TAR@FAR',
  tpirAtFpir: 'TPIR@FPIR',
  validationRate: 'validation rate',
};

/** Formats an evaluation for people: a table of the metrics, what they were measured on, and the protocol's conventions. */
export function scoreLines(scores: AnyScores): string[] {
  const { metrics, counts } = tableOf(scores);
  const numZero = 'numZeroEmbeddings' in scores ? scores.numZeroEmbeddings : 0;
  const rows = [...metrics, ...Object.entries({ ...counts, 'Zero embeddings': numZero }).flatMap(countRow)];
  const width = Math.max(...rows.map(([title]) => title.length));
  const format = ([title, value, remark = '']: Row): string =>
    `  ${title.padEnd(width)}  ${value.padStart(6)}  ${remark}`.trimEnd();
  return [
    ...rows.map(format),
    'Conventions',
    ...Object.entries(scores.conventions).map(([name, text]) => `  ${CONVENTION_TITLES[name] ?? name}: ${text}`),
  ];
}

/** Returns the rows of metrics and the counts that `evaluate` prints for each protocol. */
function tableOf(scores: AnyScores): { metrics: Row[]; counts: Record<string, number> } {
  const margins: Margins = 'margins' in scores ? scores.margins : {};
  const withMargin = (title: string, value: number, key: string): Row => [title, scoreText(value, margins[key])];
  switch (scores.protocol) {
    case 'retrieval':
      return {
        metrics: [
          ...Object.entries(scores.recallAt).map(([k, rate]) =>
            withMargin(`${scores.minp === undefined ? 'Recall@' : 'Rank-'}${k}`, rate, `recallAt${k}`),
          ),
          withMargin('mAP', scores.map, 'map'),
          ...(scores.minp === undefined ? [] : [withMargin('mINP', scores.minp, 'minp')]),
          withMargin('mAP@R', scores.mapAtR, 'mapAtR'),
          withMargin('R-precision', scores.rPrecision, 'rPrecision'),
        ],
        counts: {
          Queries: scores.numQueries,
          'Gallery images': scores.numGallery,
          'Queries without a match': scores.numLoneQueries,
        },
      };
    case 're-identification':
      return {
        metrics: [
          ...Object.entries(scores.cmc).map(([k, rate]) => withMargin(`CMC@${k}`, rate, `cmc${k}`)),
          withMargin('mAP', scores.map, 'map'),
          withMargin('mAP (trapezoid)', scores.mapTrapezoid, 'mapTrapezoid'),
          withMargin('mINP', scores.minp, 'minp'),
        ],
        counts: { Queries: scores.numValidQueries, 'Queries without a match': scores.numSkippedQueries },
      };
    case 'verification':
      return {
        metrics: rocRows(scores, margins),
        counts: { 'Same pairs': scores.numGenuine, 'Different pairs': scores.numImpostor },
      };
    case 'templates':
      return {
        metrics: rocRows(scores),
        counts: {
          Templates: scores.numTemplates,
          'Same pairs': scores.numGenuine,
          'Different pairs': scores.numImpostor,
          'Zero templates': scores.numZeroTemplates,
        },
      };
    case 'listed-pairs':
      return {
        metrics: [
          ['Accuracy', `${fixed(scores.accuracy)} ± ${fixed(scores.accuracyDeviation)}`],
          ['Standard error', fixed(scores.accuracyStandardError), 'of the accuracy; ± is the deviation over folds'],
          [
            'Validation rate',
            `${fixed(scores.validationRate)} ± ${fixed(scores.validationRateDeviation)}`,
            `at a FAR of ${fixed(scores.falseAcceptRate)}`,
          ],
          ...rocRows(scores),
        ],
        counts: {
          Folds: scores.numFolds,
          'Same pairs': scores.numSame,
          'Different pairs': scores.numDifferent,
          'Pairs without a face': scores.numRejected,
        },
      };
    case 'identification':
      return {
        metrics: [
          ...rowsByRank('Rank-', scores.rank),
          ...scores.tpirAtFpir.map(({ fpir, tpir }): Row => [`TPIR@FPIR=${fpir}`, fixed(tpir)]),
        ],
        counts: { Probes: scores.numProbes, Subjects: scores.numSubjects },
      };
    case 'megaface':
      return {
        metrics: [
          ...Object.entries(scores.rates)
            .reverse()
            .flatMap(([size, rates]) => rowsByRank('Rank-', rates, ` among ${formatCount(Number(size))} distractors`)),
          ...scores.tarAtFar.map((point) => tarRow(point)),
        ],
        counts: { Probes: scores.numProbes, Distractors: scores.numDistractors, Searches: scores.numSearches },
      };
    case 'megaface-part':
      return { metrics: [], counts: { Probes: scores.numProbes, Distractors: scores.numDistractors } };
  }
}

function rocRows(
  scores: { rocAuc: number; equalErrorRate: number; tarAtFar: readonly TarAtFar[] },
  margins: Margins = {},
): Row[] {
  return [
    ['ROC AUC', scoreText(scores.rocAuc, margins['rocAuc'])],
    ['Equal error rate', scoreText(scores.equalErrorRate, margins['equalErrorRate'])],
    ...scores.tarAtFar.map((point) => tarRow(point, margins[`tarAtFar${point.far}`])),
  ];
}

function tarRow({ far, tar, threshold, resolvable }: TarAtFar, margin?: number): Row {
  const at = threshold === null ? '' : `at a threshold of ${fixed(threshold)}`;
  const title = `TAR@FAR=${far < 0.001 ? far.toExponential() : far}`;
  return [title, scoreText(tar, margin), resolvable ? at : 'too few different pairs to measure this FAR'];
}

function rowsByRank(prefix: string, rates: Readonly<Record<number, number>>, suffix = ''): Row[] {
  return Object.entries(rates).map(([k, rate]) => [`${prefix}${k}${suffix}`, fixed(rate)]);
}

/** A score without a margin has the four decimals of published results. */
function scoreText(value: number, margin: number | undefined): string {
  return margin === undefined ? fixed(value) : formatScore(value, margin);
}

/** A count of 0, such as that of queries without a match, is not worth a row. */
function countRow([title, count]: [string, number]): Row[] {
  return count === 0 ? [] : [[title, formatCount(count)]];
}

function fixed(value: number): string {
  return value.toFixed(4);
}
