import type { ProtocolOptions } from '../../src/evaluate/protocols.ts';

/** What `evaluate` is asked for without a flag. */
export const NO_OPTIONS: ProtocolOptions = {
  protocol: undefined,
  pairs: undefined,
  ks: undefined,
  reRanking: undefined,
  singleShot: false,
  curve: undefined,
  share: undefined,
  data: 'data',
};
