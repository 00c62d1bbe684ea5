import { type ImageReads, readsOfFiles } from '@circlet/data/internal';
import { expect, vi } from 'vitest';

type Policy = Parameters<ImageReads['setPolicy']>[0];

/** Runs a command until it has set `key` of its policy for unreadable images, ends it there, and returns all that it has set. */
export async function readPolicyOf(command: () => Promise<unknown>, key: keyof Policy = 'patience'): Promise<Policy> {
  const [policy, ended] = [{}, new Error(`the command has set ${key}`)];
  const prototype = Object.getPrototypeOf(readsOfFiles(() => [])) as ImageReads;
  using _spy = vi.spyOn(prototype, 'setPolicy').mockImplementation((change) => {
    if (key in Object.assign(policy, change)) throw ended;
  });
  await expect(command()).rejects.toBe(ended);
  return policy;
}
