import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type IndexModel, openIndex } from '@circlet/index';

type Vectors = readonly (readonly number[])[];

/**
 * Groups the first embeddings into an index, and then the later ones too. It returns whether each later one got a label
 * that existed, and the rate of strangers named that the index stated before.
 */
export async function groupTwice(first: Vectors, later: Vectors): Promise<{ isNamed: boolean[]; stated: number }> {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-'));
  try {
    // Each file stands for a photo, and holds its embedding.
    const paths = [...first, ...later].map((vector, at) => {
      const path = join(folder, String(at));
      writeFileSync(path, JSON.stringify(vector));
      return path;
    });
    const model: IndexModel = {
      sha256: 'bench',
      dimension: first[0]?.length ?? 0,
      embed: (images) =>
        Promise.resolve(
          images.map((image) => Float32Array.from(JSON.parse(Buffer.from(image).toString()) as number[])),
        ),
    };
    await using index = await openIndex(join(folder, 'index'), { model });
    await index.group(paths.slice(0, first.length));
    const known = new Set<string | null>((await index.labels()).map(({ label }) => label));
    const { falseIdentificationRate } = await index.calibrate();
    const { images } = await index.group(paths);
    const isNamed = images.slice(first.length).map(({ label }) => known.has(label));
    return { isNamed, stated: falseIdentificationRate ?? NaN };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
