import { failure } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { parseS3Url } from '../src/index.ts';

it.each([
  ['s3://bucket', { bucket: 'bucket', key: '', url: 's3://bucket' }],
  ['s3://my.bucket/runs/größer 1/', { bucket: 'my.bucket', key: 'runs/größer 1', url: 's3://my.bucket/runs/größer 1' }],
])('parses %s', (text, location) => {
  expect(parseS3Url(text)).toEqual(location);
});

it.each(['s3://', 's3:///run', 's3://../run', 's3://bucket/a/../b', 's3://bucket/a//b', 's3://bucket/./a'])(
  'refuses %s',
  (text) => {
    expect(() => parseS3Url(text)).toThrow(failure('CIRCLET_STORAGE_USAGE', text));
  },
);
