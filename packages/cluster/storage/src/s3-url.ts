import { readable } from '@circlet/common';
import { StorageUsageError } from './errors.ts';

export interface S3Location {
  readonly bucket: string;
  /** The key or prefix, without a slash at either end. It is empty for the whole bucket. */
  readonly key: string;
  /** The URL without a trailing slash. */
  readonly url: string;
}

export function isS3Url(text: string): boolean {
  return text.startsWith('s3://');
}

/** Parses `s3://bucket/prefix`. Its parts become the names of local folders, so `.` and `..` are rejected. @throws StorageUsageError */
export function parseS3Url(text: string): S3Location {
  const url = text.replace(/\/+$/, '');
  const [bucket = '', ...parts] = url.slice('s3://'.length).split('/');
  if (!isS3Url(url) || !/^\w[\w.-]*$/.test(bucket) || !parts.every(isPlainName)) {
    throw new StorageUsageError(`expected a URL such as s3://bucket/runs/first, got '${readable(text, 500)}'`);
  }
  return { bucket, key: parts.join('/'), url };
}

/** Tells whether one part of a key is safe as the name of a local file. */
export function isPlainName(part: string): boolean {
  return part !== '' && part !== '.' && part !== '..' && !/[\0\\]/.test(part);
}
