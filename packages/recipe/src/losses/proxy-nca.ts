import { type BuiltInLoss, registerLoss } from './register.ts';
import { scale } from './shared-options.ts';

/** Registers Proxy-NCA for recipes. It compares samples with one trained proxy for each class. */
export const proxyNca: BuiltInLoss<'proxy-nca', { scale: number }> = registerLoss({
  name: 'proxy-nca',
  description: 'Proxy-NCA loss.',
  level: 'class',
  options: { scale: scale.default(1) },
  build: ({ options, library }) => library.proxyNcaLoss(options),
});
