import { accessSync } from 'node:fs';
import { isPassingFault } from './errors.ts';

/** Works like `existsSync`, but does not take a failing disk for a missing file. @throws the disk's error */
export function pathExists(path: string): boolean {
  try {
    accessSync(path);
    return true;
  } catch (error) {
    if (isPassingFault(error)) throw error;
    return false;
  }
}
