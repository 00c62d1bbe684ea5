import { WorkerUsageError } from '@circlet/common';
import { readIdentification, readIjbImages, readTemplatePairs, type TemplateSubjects } from '@circlet/data';
import {
  evaluateIdentification,
  evaluateTemplatePairs,
  type IdentificationScores,
  type LabelledEmbeddings,
  templateEmbeddings,
  type TemplateEmbeddings,
  type TemplateOptions,
  type TemplateVerificationScores,
} from '@circlet/evaluation';
import { rowsAt } from '../embed/rows-at.ts';
import type { Printable, Protocol, ProtocolInput } from './scoring.ts';
import { engineSimilarity } from './similarity.ts';

/**
 * Returns the 1:1 verification of the IJB-B and IJB-C face benchmarks, which compare templates instead of images. A
 * template is a set of images of one person (the subject), pooled into one embedding. Its images come from media: a
 * medium is one photo or one video, and each medium counts equally.
 * @param data - The benchmark's folder with `loose_crop` (the images) and `meta` (the lists), or a set prepared from
 * it.
 */
export function templatesProtocol(data: string): Protocol<TemplateVerificationScores> {
  return ijbProtocol('templates', data, async (options) => {
    const { first, second, same, notes } = await readTemplatePairs(data);
    const pairs = new Int32Array(2 * same.length); // The shape is [pairs, 2].
    first.forEach((template, pair) => (pairs[2 * pair] = template));
    second.forEach((template, pair) => (pairs[2 * pair + 1] = template));
    const scores = evaluateTemplatePairs({ ...options, pairs, same });
    const list = notes.length === 0 ? {} : { list: notes.join('; ') };
    return { ...scores, conventions: { ...scores.conventions, ...list } };
  });
}

/** Returns IJB's 1:N identification: each probe template is searched among one template of every subject. */
export function identificationProtocol(data: string): Protocol<IdentificationScores> {
  return ijbProtocol('identification', data, async (options) => {
    const { gallery, probes } = await readIdentification(data);
    const templates = templateEmbeddings(options);
    const scores = await evaluateIdentification({
      probes: selectTemplates(templates, probes, options.dimension),
      gallery: selectTemplates(templates, gallery, options.dimension),
      similarityBlock: engineSimilarity(),
    });
    return { ...scores };
  });
}

/** Checks that the data set is IJB, asks for all its images to be embedded, and scores them with `evaluate`. */
function ijbProtocol<S>(
  protocol: string,
  data: string,
  evaluate: (options: TemplateOptions) => Promise<Printable<S>>,
): Protocol<S> {
  return (dataset) => {
    if (dataset.name !== 'IJB-B' && dataset.name !== 'IJB-C') {
      throw new WorkerUsageError(
        `--protocol=${protocol}: expected a folder with loose_crop and meta, as IJB-B and IJB-C come, got ${dataset.name}`,
      );
    }
    if (dataset.lists.length === 0) {
      throw new WorkerUsageError(
        `--protocol=${protocol}: expected ${dataset.name} with its lists, ${data} was prepared without them by an older release; ` +
          'prepare it again in another folder, or give the folder with loose_crop and meta',
      );
    }
    const items = Int32Array.from(dataset.items.keys());
    return { items, score: async (input) => evaluate(await withTemplateLabels(input, data)) };
  };
}

/** Looks up each embedded image's template, medium and face detector score in the benchmark's list of images. */
async function withTemplateLabels(input: ProtocolInput, data: string): Promise<TemplateOptions> {
  const { embeddings_ND, items_N, dimension, dataset } = input;
  const images = await readIjbImages(data);
  // The data set and the list order the images differently. An image's id ends with its line number in the list.
  const lines = items_N.map((item) => lineOf(dataset.items.at(item)?.id ?? ''));
  return {
    embeddings: embeddings_ND,
    dimension,
    templates: lines.map((line) => images.templates[line] as number),
    media: lines.map((line) => images.media[line] as number),
    detectorScores: Float64Array.from(lines, (line) => images.scores[line] as number),
  };
}

/** Returns 17 for `photo.jpg#17`. */
function lineOf(id: string): number {
  return Number(id.slice(id.lastIndexOf('#') + 1));
}

/** Returns the embeddings of the listed templates, labeled with their subjects. */
function selectTemplates(
  { embeddings, templates }: TemplateEmbeddings,
  listed: TemplateSubjects,
  dimension: number,
): LabelledEmbeddings {
  const rowOf = new Map(Array.from(templates, (id, row) => [id, row]));
  const rows = Array.from(listed.templates, (id) => {
    const row = rowOf.get(id);
    if (row !== undefined) return row;
    throw new WorkerUsageError(
      `--protocol=identification: none of the images of template ${id} could be embedded; repair one of them`,
    );
  });
  return { embeddings: rowsAt(embeddings, dimension, rows), dimension, labels: listed.subjects };
}
