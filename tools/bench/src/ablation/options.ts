import { readFlags } from '../command-line.ts';
import { STUDIES } from './studies.ts';
import type { Study } from './study.ts';

export interface AblationOptions {
  readonly study: Study;
  readonly variants: readonly string[];
  readonly data: string;
  readonly groceries: string | undefined;
  /** Whether the runs are scored on the classes for tuning, and not on the reported ones. */
  readonly isTuning: boolean;
  readonly out: string;
  readonly seeds: readonly number[];
  readonly pretrained: string | undefined;
}

export const USAGE: string = `Trains variants of recipes on up to 200 identities of Market-1501, and evaluates each on other identities.
The study of the losses first tunes each variant on 100 further identities. A repeated command keeps the finished runs.

  npx nx run bench:ablation --study=losses --data=Market-1501

  --study=NAME       losses: Circle loss, softmax and AM-Softmax
                     clipping: the face recipes with and without gradient clipping
                     methods: a miniature of each method of Tables 4 and 5, beside its control at a rate of 0
  --data=FOLDER      Market-1501, with bounding_box_train, query and bounding_box_test
  --grocery=FOLDER   The Grocery Store data set, with train and test, for the retrieval methods
  --tuning           Score on training classes, to choose a setting without seeing the reported classes
  --variants=A,B     Train only these variants (default: all)
  --pretrained=PATH  Use these weights in place of the recipe's
  --seed=N,…         Seeds of the reported runs (default 1,2,3)
  --out=FOLDER       Folder for the images, runs and logs (default runs/ablation)
  --help             Show this text`;

/**
 * Returns null if help was asked for.
 * @throws BenchUsageError
 */
export function parseOptions(args: readonly string[]): AblationOptions | null {
  const texts = ['study', 'data', 'grocery', 'variants', 'pretrained', 'seed', 'out'];
  const flags = readFlags(args, { texts, switches: ['tuning'], usage: USAGE });
  if (flags === null) return null;
  const [study, data, pretrained] = [STUDIES[flags.text('study') ?? ''], flags.text('data'), flags.text('pretrained')];
  if (study === undefined) flags.problems.push(`--study must be one of ${Object.keys(STUDIES).join(', ')}`);
  if (data === undefined) flags.problems.push('--data must name the folder of Market-1501');
  const known = Object.keys(study?.variants ?? {});
  const variants = flags.text('variants')?.split(',') ?? known;
  if (study !== undefined && variants.some((name) => !known.includes(name))) {
    flags.problems.push(`--variants must be among ${known.join(', ')}`);
  }
  const groceries = flags.text('grocery');
  if (groceries === undefined && variants.some((name) => study?.variants[name]?.usesGroceries === true)) {
    flags.problems.push('--grocery must name the folder of the Grocery Store data set');
  }
  const seeds = flags.counts('seed', [1, 2, 3]);
  flags.mustBeRight();
  return {
    study: study as Study,
    variants,
    data: data as string,
    groceries,
    isTuning: flags.isSet('tuning'),
    out: flags.text('out') ?? 'runs/ablation',
    seeds,
    pretrained,
  };
}
