import { writeFile } from 'node:fs/promises';
import type { RunFolder } from '@circlet/checkpoint';
import type { ReplicaEvidence } from './replica-check.ts';

/** `replicas-step-000120.json` in the run's folder. What it says is told even where it cannot be written. */
export function replicaEvidence(runFolder: RunFolder): (evidence: ReplicaEvidence) => Promise<string> {
  return (evidence) => {
    const name = `replicas-step-${String(evidence.step).padStart(6, '0')}.json`;
    return runFolder
      .saveFile(name, (path) => writeFile(path, `${JSON.stringify(evidence, null, 2)}\n`))
      .catch((error: Error) => `nowhere: ${error.message}`);
  };
}
