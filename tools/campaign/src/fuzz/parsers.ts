import type { FuzzedParser } from './fuzzed-parser.ts';

/**
 * The fuzz targets by name. A full campaign feeds them more than a million inputs. Each is imported lazily, so that its
 * process starts quickly.
 */
export const PARSERS: Readonly<Record<string, () => Promise<FuzzedParser>>> = {
  frame: async () => (await import('./parsers/frame.ts')).frameParser,
  lane: async () => (await import('./parsers/lane.ts')).laneParser,
  'sealed-lane': async () => (await import('./parsers/sealed-lane.ts')).sealedLaneParser,
  'join-token': async () => (await import('./parsers/join-token.ts')).joinTokenParser,
  region: async () => (await import('./parsers/region.ts')).regionParser,
  control: async () => (await import('./parsers/control.ts')).controlParser,
  recipe: async () => (await import('./parsers/recipe.ts')).recipeParser,
  overrides: async () => (await import('./parsers/overrides.ts')).overridesParser,
  safetensors: async () => (await import('./parsers/safetensors.ts')).safetensorsParser,
  pytorch: async () => (await import('./parsers/pytorch.ts')).pytorchParser,
  onnx: async () => (await import('./parsers/onnx.ts')).onnxParser,
  checkpoint: async () => (await import('./parsers/checkpoint.ts')).checkpointParser,
  ledger: async () => (await import('./parsers/ledger.ts')).ledgerParser,
  profile: async () => (await import('./parsers/profile.ts')).profileParser,
  pairs: async () => (await import('./parsers/pairs.ts')).pairsParser,
  zip: async () => (await import('./parsers/zip.ts')).zipParser,
  folder: async () => (await import('./parsers/folder.ts')).folderParser,
  image: async () => (await import('./parsers/image.ts')).imageParser,
  recordio: async () => (await import('./parsers/recordio.ts')).recordioParser,
  pickle: async () => (await import('./parsers/pickle.ts')).pickleParser,
  tar: async () => (await import('./parsers/tar.ts')).tarParser,
  tfrecord: async () => (await import('./parsers/tfrecord.ts')).tfrecordParser,
  mat: async () => (await import('./parsers/mat.ts')).matParser,
  prepared: async () => (await import('./parsers/prepared.ts')).preparedParser,
  'unfinished-set': async () => (await import('./parsers/unfinished-set.ts')).unfinishedSetParser,
  'image-list': async () => (await import('./parsers/image-list.ts')).imageListParser,
  'distractor-counts': async () => (await import('./parsers/distractor-counts.ts')).distractorCountsParser,
  'coordinator-state': async () => (await import('./parsers/coordinator-state.ts')).coordinatorStateParser,
  http: async () => (await import('./parsers/http.ts')).httpParser,
  'run-folder': async () => (await import('./parsers/run-folder.ts')).runFolderParser,
  embeddings: async () => (await import('./parsers/embeddings.ts')).embeddingsParser,
  'unfinished-embeddings': async () => (await import('./parsers/unfinished-embeddings.ts')).unfinishedEmbeddingsParser,
  doctor: async () => (await import('./parsers/doctor.ts')).doctorParser,
  gradients: async () => (await import('./parsers/gradients.ts')).gradientsParser,
  'exported-model': async () => (await import('./parsers/exported-model.ts')).exportedModelParser,
  wheel: async () => (await import('./parsers/wheel.ts')).wheelParser,
};

/** Imports a fuzz target, or returns null for an unknown name. */
export async function loadParser(name: string): Promise<FuzzedParser | null> {
  return Object.hasOwn(PARSERS, name) ? ((await PARSERS[name]?.()) ?? null) : null;
}
