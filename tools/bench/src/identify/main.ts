import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keyedRandom, type RandomStream } from '@circlet/data';
import { type Match, openIndex } from '@circlet/index';
import { readFlags, runBench } from '../command-line.ts';

const USAGE = `Compares the error rates that identify states with those of new photos and strangers, over random splits of the classes.

  circlet embed --model=RUN --images=FOLDER --output=all.jsonl
  npx nx run bench:identify --embeddings=all.jsonl

  --embeddings=FILE  Output of circlet embed, as JSON lines
  --labels=N         Enrolled classes; all others are strangers (default 40)
  --photos=N         Enrolled photos of each (default 5)
  --splits=N         (default 100)
  --enrol=REGEX      Enrol only images whose names match, and query only the others`;

const TARGETS = [0.01, 0.05, 0.2];
const QUERIES_PER_CLASS = 4;

interface Row {
  readonly id: string;
  readonly class: string;
  readonly embedding: number[];
}

function parse(args: readonly string[]) {
  const flags = readFlags(args, {
    texts: ['embeddings', 'labels', 'photos', 'splits', 'enrol'],
    switches: [],
    usage: USAGE,
  });
  if (flags === null) return null;
  if (!flags.isSet('embeddings')) flags.problems.push('--embeddings is required');
  const options = {
    file: flags.text('embeddings') ?? '',
    numLabels: flags.count('labels', 40),
    numPhotos: flags.count('photos', 5),
    numSplits: flags.count('splits', 100),
    enrol: flags.text('enrol'),
  };
  flags.mustBeRight();
  return options;
}

await runBench(parse, USAGE, async ({ file, numLabels, numPhotos, numSplits, enrol }) => {
  const rows = readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Row);
  const classes = [...new Set(rows.map((row) => row.class))].map((name) => rows.filter((row) => row.class === name));
  const model = { sha256: file, dimension: rows[0]?.embedding.length ?? 0, embed: () => Promise.resolve([]) };
  const matches = ({ id }: Row): boolean => enrol !== undefined && new RegExp(enrol).test(id);
  const outcomes = TARGETS.map(() => [] as Record<'statedFalse' | 'false' | 'statedMiss' | 'miss', number>[]);
  for (let split = 0; split < numSplits; split++) {
    const random = keyedRandom(split);
    const parts = shuffled(classes, random).map((all, rank) => {
      const photos = shuffled(all, random);
      const enrolled =
        rank >= numLabels ? [] : photos.filter((row) => enrol === undefined || matches(row)).slice(0, numPhotos);
      return {
        enrolled,
        queries: photos.filter((row) => !enrolled.includes(row) && !matches(row)).slice(0, QUERIES_PER_CLASS),
      };
    });
    const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-'));
    try {
      await using index = await openIndex(folder, { model });
      await index.addAll(
        parts.flatMap(({ enrolled }) => enrolled.map((row) => ({ vector: row.embedding, label: row.class }))),
      );
      const answers: (Match & { isStranger: boolean; isRight: boolean })[] = [];
      for (const { enrolled, queries } of parts) {
        for (const query of queries) {
          const [nearest] = (await index.search(query.embedding, { k: 1 })) as [Match];
          answers.push({ ...nearest, isStranger: enrolled.length === 0, isRight: nearest.label === query.class });
        }
      }
      const [strangers, known] = [answers.filter((one) => one.isStranger), answers.filter((one) => !one.isStranger)];
      for (const [at, falseIdentificationRate] of TARGETS.entries()) {
        const stated = await index.identify((rows[0] as Row).embedding, { falseIdentificationRate });
        outcomes[at]?.push({
          statedFalse: stated.falseIdentificationRate ?? NaN,
          false: mean(strangers.map(({ similarity }) => Number(similarity >= stated.threshold))),
          statedMiss: stated.missRate ?? NaN,
          miss: mean(known.map(({ similarity, isRight }) => Number(!isRight || similarity < stated.threshold))),
        });
      }
    } finally {
      rmSync(folder, { recursive: true });
    }
  }
  for (const [at, splits] of outcomes.entries()) {
    const percent = (key: keyof (typeof splits)[number]): string =>
      `${(100 * mean(splits.map((one) => one[key]))).toFixed(1)}%`;
    const high = splits.map((one) => one.false).sort((a, b) => a - b)[Math.ceil(0.9 * numSplits) - 1] ?? NaN;
    console.log(
      `target ${TARGETS[at]}: false identifications stated ${percent('statedFalse')}, seen ${percent('false')} (at most ${(100 * high).toFixed(1)}% in 9 of 10 splits); misses stated ${percent('statedMiss')}, seen ${percent('miss')}`,
    );
  }
});

function shuffled<T>(values: readonly T[], random: RandomStream): T[] {
  return values
    .map((value) => ({ value, key: random.unit() }))
    .sort((a, b) => a.key - b.key)
    .map(({ value }) => value);
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
