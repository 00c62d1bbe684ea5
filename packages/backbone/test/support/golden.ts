import { readFileSync } from 'node:fs';
import {
  abe,
  bier,
  bnInception,
  hdc,
  iresnet,
  type IResNetOptions,
  mgn,
  mobileFaceNet,
  type Network,
  pcb,
  resnet18,
  resnet34,
  resnet50,
} from '../../src/index.ts';

export interface GoldenCase {
  readonly options: { readonly family: keyof typeof FAMILIES; readonly inputShape: readonly [number, number, number] };
  readonly batch: number;
  readonly loss: number;
  readonly inference: number[][];
  readonly embeddings: number[][];
  readonly features: number[][];
  /** Per parameter, in PyTorch's order: product with a pattern, and length. */
  readonly gradients: Readonly<Record<string, readonly [number, number]>>;
  /** Per running statistic: product of the batch's statistic with a pattern. */
  readonly statistics: Readonly<Record<string, number>>;
}

export interface GoldenTable {
  readonly parameters: number;
  readonly tensors: number;
  readonly bufferValues: number;
  readonly buffers: number;
  readonly parts: Readonly<Record<string, number>>;
  readonly nameDigest: string;
}

interface Golden {
  readonly cases: readonly GoldenCase[];
  readonly tables: Readonly<Record<string, GoldenTable>>;
}

const FILES = ['networks', 'resnet', 'mobilefacenet', 'bn-inception', 'mgn', 'pcb', 'abe', 'ensembles'].map(
  (name) => JSON.parse(readFileSync(new URL(`../golden/${name}.json`, import.meta.url), 'utf8')) as Golden,
);

export const golden: Golden = {
  cases: FILES.flatMap(({ cases }) => cases),
  tables: Object.assign({}, ...FILES.map(({ tables }) => tables)) as Golden['tables'],
};

const FAMILIES = {
  iresnet: (options: object) => iresnet(options as IResNetOptions),
  resnet18,
  resnet34,
  resnet50,
  mobilefacenet: mobileFaceNet,
  'bn-inception': bnInception,
  mgn,
  pcb,
  abe,
  hdc,
  bier,
};

export function build({ options }: GoldenCase): Network {
  const { family, ...rest } = options;
  return FAMILIES[family](rest);
}
