import { type RunFolder, runFolderClient, runFolderServer } from '@circlet/checkpoint';

/** A run folder on a disk that the worker shares with the coordinator. */
export function sharedRunFolder(runDirectory: string, resumePath = ''): RunFolder {
  return runFolderClient(runDirectory, runFolderServer({ runDirectory, resumePath }).answer);
}
