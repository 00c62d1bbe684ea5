/** The metrics of raw pixels used as embeddings. The report shows this baseline beside the trained models. */
export interface RawPixels<T> {
  readonly name: string;
  readonly scores: T;
}

/** Returns the distinct raw-pixel baselines of some runs. Runs that were evaluated on the same images share one. */
export function rawPixelsOf<T>(
  runs: readonly { readonly name: string; readonly rawPixels: T | null }[],
): readonly RawPixels<T>[] {
  const different = new Map<string, RawPixels<T>>();
  for (const { name, rawPixels: scores } of runs) {
    if (scores === null) continue;
    const key = JSON.stringify(scores);
    if (!different.has(key)) different.set(key, { name: `raw pixels of ${name}`, scores });
  }
  return [...different.values()].map((one) => (different.size === 1 ? { ...one, name: 'raw pixels' } : one));
}
