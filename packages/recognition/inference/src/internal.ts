// Helpers for Circlet's other packages. Nothing here is promised to users.
export { readInitialWeights, weightsHash } from './load-pretrained.ts';
