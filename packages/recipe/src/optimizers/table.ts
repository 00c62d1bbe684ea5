import { adam, adamw } from './adam.ts';
import type { Optimizer } from './optimizer.ts';
import { sgd } from './sgd.ts';

/** The optimizers by their `kind` in a recipe. `isolatedDeclarations` needs each row to state its type. */
export const OPTIMIZERS = {
  sgd: sgd as typeof sgd,
  adam: adam as typeof adam,
  adamw: adamw as typeof adamw,
};

type Kind = keyof typeof OPTIMIZERS;
type OptionsOf<Name extends Kind> = Parameters<(typeof OPTIMIZERS)[Name]['update']>[0];

/** A `kind` together with that optimizer's own keys. */
export type OptimizerChoice = { [Name in Kind]: Readonly<{ kind: Name } & OptionsOf<Name>> }[Kind];

export function optimizerOf({ kind }: { readonly kind: Kind }): Optimizer {
  const complete: { [Name in Kind]: Optimizer<OptionsOf<Name>> } = OPTIMIZERS;
  return complete[kind] as Optimizer;
}
