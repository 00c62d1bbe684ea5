export { type CachedFolder, openCachedFolder, s3CacheFolder } from './cached-folder.ts';
export { StorageError } from './errors.ts';
export { runBucket } from './mounted-folder.ts';
export { lockPrefix, PREFIX_LOCK, type PrefixLock } from './prefix-lock.ts';
export { s3Folder, type S3Folder, type S3Object } from './s3-folder.ts';
export { isS3Url, parseS3Url } from './s3-url.ts';
export { HubModel, type HubOptions, WEIGHTS_FILES } from './hub/hub-model.ts';
export { hubUrlOf, isHubUrl, parseHubUrl } from './hub/name.ts';
