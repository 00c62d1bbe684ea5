import { readFlags } from '../command-line.ts';
import { STUDIES, type Study } from './studies.ts';

export interface AblationOptions {
  readonly study: Study;
  readonly variants: readonly string[];
  readonly data: string;
  readonly out: string;
  readonly seeds: readonly number[];
  /** Further flags of every launch. */
  readonly launchFlags: readonly string[];
}

export const USAGE: string = `Trains variants of a recipe on 200 identities of Market-1501, and evaluates each on 200 others.
The study of the losses first tunes each variant on 100 further identities. A repeated command keeps the finished runs.

  npx nx run bench:ablation --study=losses --data=Market-1501

  --study=NAME       losses: Circle loss, softmax and AM-Softmax; clipping: the face recipes with and without gradient clipping
  --data=FOLDER      Market-1501, with bounding_box_train, query and bounding_box_test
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
  const texts = ['study', 'data', 'variants', 'pretrained', 'seed', 'out'];
  const flags = readFlags(args, { texts, switches: [], usage: USAGE });
  if (flags === null) return null;
  const [study, data, pretrained] = [STUDIES[flags.text('study') ?? ''], flags.text('data'), flags.text('pretrained')];
  if (study === undefined) flags.problems.push(`--study must be one of ${Object.keys(STUDIES).join(', ')}`);
  if (data === undefined) flags.problems.push('--data must name the folder of Market-1501');
  const known = Object.keys(study?.variants ?? {});
  const variants = flags.text('variants')?.split(',') ?? known;
  if (study !== undefined && variants.some((name) => !known.includes(name))) {
    flags.problems.push(`--variants must be among ${known.join(', ')}`);
  }
  const seeds = flags.counts('seed', [1, 2, 3]);
  flags.mustBeRight();
  const launchFlags = pretrained === undefined ? [] : [`--pretrained=${pretrained}`];
  return {
    study: study as Study,
    variants,
    data: data as string,
    out: flags.text('out') ?? 'runs/ablation',
    seeds,
    launchFlags,
  };
}
