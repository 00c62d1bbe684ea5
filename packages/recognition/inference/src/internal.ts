// Helpers for Circlet's other packages. Nothing here is promised to users.
export { readInitialWeights } from './load-pretrained.ts';
