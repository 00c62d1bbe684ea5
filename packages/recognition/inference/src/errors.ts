import { CircletError } from '@circlet/common';
import { writeRemedy } from '@circlet/common/internal/files';

/** The embeddings cannot be written. The partial output stays, and the next call resumes it. */
export class EmbeddingsWriteError extends CircletError {
  readonly code = 'CIRCLET_WORKER_EMBEDDINGS_WRITE';

  constructor(path: string, reason: string, options?: ErrorOptions) {
    super(
      `cannot write ${path}: ${reason}; ${writeRemedy(options?.cause)}, then run the same command again to resume`,
      options,
    );
  }
}

/** An embeddings file, or one of its companion files, is damaged. */
export class EmbeddingsDamagedError extends CircletError {
  readonly code = 'CIRCLET_WORKER_EMBEDDINGS_DAMAGED';

  constructor(path: string, problem: string, options?: ErrorOptions) {
    super(`${path} is damaged: ${problem}; remove it and embed the images again`, options);
  }
}
