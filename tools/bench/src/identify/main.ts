import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keyedRandom, type RandomStream } from '@circlet/data';
import { type Calibration, openIndex, type Suspect } from '@circlet/index';
import { readFlags, runBench } from '../command-line.ts';
import { groupTwice } from './second-group.ts';

const USAGE = `Measures identify on new photos and strangers, over random splits of the classes. It compares the stated error rates with
those seen, the rule with the nearest item and the label's mean, and a gallery with the same one after mistakes.
It also counts the strangers that a second circlet group gives a label.

  circlet embed --model=RUN --images=FOLDER --output=all.jsonl
  npx nx run bench:identify --embeddings=all.jsonl

  --embeddings=FILE  Output of circlet embed, as JSON lines
  --labels=N         Enrolled classes; all others are strangers (default 40)
  --photos=N         Enrolled photos of each (default 5)
  --wrong=PERCENT    Enrolled photos that get another enrolled label (default: none)
  --splits=N         (default 100)
  --enrol=REGEX      Enrol only images whose names match, and query only the others`;

const TARGETS = [0.01, 0.05];
const QUERIES_PER_CLASS = 3;

interface Row {
  readonly id: string;
  readonly class: string;
  readonly embedding: number[];
}

/** The best label of a query under some rule. `isRight` is null for a stranger. */
interface Answer {
  readonly similarity: number;
  readonly isRight: boolean | null;
}

function parse(args: readonly string[]) {
  const flags = readFlags(args, {
    texts: ['embeddings', 'labels', 'photos', 'wrong', 'splits', 'enrol'],
    switches: [],
    usage: USAGE,
  });
  if (flags === null) return null;
  if (!flags.isSet('embeddings')) flags.problems.push('--embeddings is required');
  const options = {
    file: flags.text('embeddings') ?? '',
    numLabels: flags.count('labels', 40),
    numPhotos: flags.count('photos', 5),
    wrongRate: flags.isSet('wrong') ? flags.count('wrong', 1) / 100 : 0,
    numSplits: flags.count('splits', 100),
    enrol: flags.text('enrol'),
  };
  flags.mustBeRight();
  return options;
}

await runBench(parse, USAGE, async ({ file, numLabels, numPhotos, wrongRate, numSplits, enrol }) => {
  const rows = readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Row);
  const classes = [...new Set(rows.map((row) => row.class))].map((name) => rows.filter((row) => row.class === name));
  const matches = ({ id }: Row): boolean => enrol !== undefined && new RegExp(enrol).test(id);
  const figures = new Map<string, number[]>();
  const record = (name: string, value: number): unknown => figures.set(name, [...(figures.get(name) ?? []), value]);
  for (let split = 0; split < numSplits; split++) {
    const random = keyedRandom(split);
    const parts = shuffled(classes, random).map((all, rank) => {
      const photos = shuffled(all, random);
      const enrolled =
        rank >= numLabels ? [] : photos.filter((row) => enrol === undefined || matches(row)).slice(0, numPhotos);
      const queries = photos.filter((row) => !enrolled.includes(row) && !matches(row)).slice(0, QUERIES_PER_CLASS);
      return { enrolled, queries };
    });
    const labels = parts.flatMap(({ enrolled }) => enrolled[0]?.class ?? []);
    const gallery = shuffled(
      parts.flatMap(({ enrolled }) => enrolled),
      random,
    ).map((row, at, { length }) => {
      const others = labels.filter((label) => label !== row.class);
      return at < wrongRate * length ? { ...row, class: others[random.below(others.length)] as string } : row;
    });
    // The mistakes involve the first two labels, so only the others are queried.
    const queries = parts.slice(2).flatMap((part) => part.queries);
    const judged = (found: readonly Best[]): Answer[] =>
      found.map(({ label, similarity }, at) => {
        const truth = (queries[at] as Row).class;
        return { similarity, isRight: labels.includes(truth) ? label === truth : null };
      });

    const { found, calibrations } = await identifyAll(gallery, queries);
    const means = labels.map((label) => meanRow(label, gallery)).filter((row) => row !== null);
    const rules = {
      identify: judged(found),
      'the nearest item': judged(queries.map((query) => nearestRow(query, gallery))),
      "the label's mean": judged(queries.map((query) => nearestRow(query, means))),
    };
    for (const [at, target] of TARGETS.entries()) {
      const stated = calibrations[at] as Calibration;
      record(`target ${target}: strangers named, stated`, stated.falseIdentificationRate ?? NaN);
      record(`target ${target}: strangers named, seen`, strangersNamed(rules.identify, stated.threshold));
      record(`target ${target}: missed, stated`, stated.missRate ?? NaN);
      record(`target ${target}: missed, seen`, 1 - named(rules.identify, stated.threshold));
      for (const [rule, answers] of Object.entries(rules)) {
        record(
          `named rightly by ${rule}, when ${target} of strangers are`,
          named(answers, thresholdFor(answers, target)),
        );
      }
    }
    const extra = parts[0]?.queries[0] as Row;
    for (const [mistake, label] of Object.entries({ 'a misfiled photo': labels[1] as string, 'a second name': '?' })) {
      const after = await identifyAll(
        [...gallery, { ...extra, class: label }],
        queries.filter((query) => labels.includes(query.class)),
      );
      const cost =
        named(rules.identify, (calibrations[0] as Calibration).threshold) -
        named(judged(after.found), (after.calibrations[0] as Calibration).threshold);
      record(`cost of ${mistake} to the other labels`, cost);
      record(`splits in which ${mistake} costs over 2 points`, Number(cost > 0.02));
    }

    // A tenth of the labels get their queries enrolled under a second name.
    const doubled = parts.slice(0, Math.round(numLabels / 10));
    const secondNames = doubled.flatMap((part) => part.queries.map((row) => ({ ...row, class: `${row.class}?` })));
    const after = await identifyAll([...gallery, ...secondNames], queries, /* findsSuspects */ true);
    const isOther = (_: Answer, at: number): boolean => !secondNames.some(({ id }) => id === queries[at]?.id);
    const [before, { threshold }] = [calibrations[0], after.calibrations[0]] as [Calibration, Calibration];
    record(
      'cost of second names for a tenth of the labels to the others',
      named(rules.identify.filter(isOther), before.threshold) - named(judged(after.found).filter(isOther), threshold),
    );
    record('strangers named with those second names', strangersNamed(judged(after.found), threshold));
    const merges = after.suspects.filter(
      ({ kind, item, other }) =>
        kind === 'same-thing' && item.label.replace(/\?$/, '') === other.label.replace(/\?$/, ''),
    );
    record('their merges that suspects offers', merges.length / new Set(secondNames.map((row) => row.class)).size);

    const later = parts.flatMap((part) => part.queries.slice(0, 1));
    const vectorsOf = (some: readonly Row[]): number[][] => some.map((row) => row.embedding);
    const { isNamed, stated } = await groupTwice(vectorsOf(gallery), vectorsOf(later));
    const namedRate = (isKnown: boolean): number =>
      mean(later.flatMap((row, at) => (labels.includes(row.class) === isKnown ? Number(isNamed[at]) : [])));
    record('second group: strangers named, stated', stated);
    record('second group: strangers named, seen', namedRate(false));
    record('second group: photos of known things that get a label', namedRate(true));
  }
  for (const [name, values] of figures) console.log(`${(100 * mean(values)).toFixed(1).padStart(5)}%  ${name}`);
});

interface Best {
  readonly label: string | null;
  readonly similarity: number;
}

/** Enrols a gallery, and returns each query's answer at the loosest target, and the calibration for each target. */
async function identifyAll(
  gallery: readonly Row[],
  queries: readonly Row[],
  findsSuspects = false,
): Promise<{ found: Best[]; calibrations: Calibration[]; suspects: Suspect[] }> {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-'));
  const { embedding } = gallery[0] as Row;
  try {
    const model = { sha256: 'bench', dimension: embedding.length, embed: () => Promise.resolve([]) };
    await using index = await openIndex(folder, { model, onWarning: () => undefined });
    await index.addAll(gallery.map((row) => ({ vector: row.embedding, label: row.class })));
    const found: Best[] = [];
    for (const query of queries) {
      const { label, similarity } = await index.identify(query.embedding, { falseIdentificationRate: 0.5, k: 1 });
      found.push({ label, similarity: similarity ?? -1 });
    }
    const calibrations = await Promise.all(
      TARGETS.map((falseIdentificationRate) => index.identify(embedding, { falseIdentificationRate })),
    );
    return { found, calibrations, suspects: findsSuspects ? await index.suspects() : [] };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function nearestRow({ embedding }: Row, rows: readonly Row[]): Best {
  let best: Best = { label: null, similarity: -1 };
  for (const row of rows) {
    let similarity = 0;
    for (let axis = 0; axis < embedding.length; axis++) {
      similarity += (embedding[axis] as number) * (row.embedding[axis] as number);
    }
    if (similarity > best.similarity) best = { label: row.class, similarity };
  }
  return best;
}

function meanRow(label: string, gallery: readonly Row[]): Row | null {
  const own = gallery.filter((row) => row.class === label);
  if (own[0] === undefined) return null;
  const center = own[0].embedding.map((_, axis) => mean(own.map(({ embedding }) => embedding[axis] as number)));
  const length = Math.hypot(...center);
  return { ...own[0], embedding: center.map((value) => value / length) };
}

function named(answers: readonly Answer[], threshold: number): number {
  const known = answers.filter(({ isRight }) => isRight !== null);
  return mean(known.map(({ isRight, similarity }) => Number(isRight === true && similarity >= threshold)));
}

function strangersNamed(answers: readonly Answer[], threshold: number): number {
  const strangers = answers.filter(({ isRight }) => isRight === null);
  return mean(strangers.map(({ similarity }) => Number(similarity >= threshold)));
}

/** Returns the lowest threshold that names at most a given fraction of the strangers. */
function thresholdFor(answers: readonly Answer[], rate: number): number {
  const scores = answers.flatMap(({ isRight, similarity }) => (isRight === null ? similarity : []));
  return (scores.sort((a, b) => b - a)[Math.floor(rate * scores.length)] as number) + 1e-6;
}

function shuffled<T>(values: readonly T[], random: RandomStream): T[] {
  return values
    .map((value) => ({ value, key: random.unit() }))
    .sort((a, b) => a.key - b.key)
    .map(({ value }) => value);
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
