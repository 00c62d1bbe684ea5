import type { Offer } from '../../src/cluster/job/offer.ts';

export function offerOf(changes: Partial<Offer>): Offer {
  const host = { host: 'a', cpuSet: '0-15', cores: 16, maxCores: null, gpus: [] };
  return { version: '1.0.0', rank: 0, size: 2, savedStep: -1, problem: null, ...host, ...changes };
}
