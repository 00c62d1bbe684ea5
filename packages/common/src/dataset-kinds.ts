// The recipe's schema needs this list, and does not import @circlet/data, which has a reader for each kind.

/** docs/train/data.md describes these data set formats. */
export const DATASET_KINDS = [
  'emoji',
  'folder',
  'zip',
  'tar',
  'table',
  'prepared',
  'recordio',
  'lst',
  'verification-bin',
  'market1501',
  'market1501-500k',
  'msmt17',
  'cuhk03',
  'cub',
  'cars196',
  'sop',
  'in-shop',
  'cfp-fp',
  'cfp-ff',
  'ijb',
  'megaface',
  'webdataset',
  'tfrecord',
] as const;
