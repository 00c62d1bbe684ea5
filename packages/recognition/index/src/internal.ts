// Helpers for Circlet's other packages. Nothing here is promised to users.
export { curatorOf } from './curator.ts';
export { FILE_KEYS, type PhotoKeys } from './photo-keys.ts';
export { checkedBoxes, snapshotOf } from './inputs.ts';
export { embedBoxes } from './regions.ts';
