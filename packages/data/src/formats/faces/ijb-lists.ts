import { join } from 'node:path';
import { column } from '../../core/columns.ts';
import { pathExists } from '../../core/disk-faults.ts';
import { textLines } from '../../core/text-lines.ts';
import { FormatError } from '../../errors.ts';
import { shortListNotes } from '../published-lists.ts';

/**
 * This is the metadata of the images of the IJB-B or IJB-C face benchmark, in list order. The benchmark compares
 * templates, which are sets of photos and video frames of one person.
 */
export interface IjbImages {
  /** The file names are relative to `loose_crop`. */
  readonly names: readonly string[];
  /** These are x and y of each image's five landmarks, [N × 10]. */
  readonly landmarks: Float64Array;
  /** The face detector's confidence weights each image within its template. The shape is [N]. */
  readonly scores: Float64Array;
  /** These are the template IDs, [N]. */
  readonly templates: Int32Array;
  /** These are the media IDs, [N]. A medium is one photo or one video, so the frames of a video share an ID. */
  readonly media: Int32Array;
}

/** These are the P pairs of templates for 1:1 verification. */
export interface TemplatePairs {
  readonly first: Int32Array;
  readonly second: Int32Array;
  /** 1 means the same person, and 0 a different one. */
  readonly same: Uint8Array;
  /** These are warnings about the list, such as that it is truncated. */
  readonly notes: readonly string[];
}

/** This gives the subject (person) of each template, for 1:N identification. */
export interface TemplateSubjects {
  readonly templates: Int32Array;
  readonly subjects: Int32Array;
}

/** This matches the path of any metadata file, relative to the benchmark's folder. */
export const IJB_LIST: RegExp = /^meta\/ijb[bc]_[\w.-]+$/;

/** Detects IJB-B or IJB-C from the file names in the `meta` folder. @throws FormatError */
export function ijbPrefix(root: string): 'ijbb' | 'ijbc' {
  const prefix = (['ijbb', 'ijbc'] as const).find((name) => pathExists(join(root, 'meta', `${name}_face_tid_mid.txt`)));
  if (prefix !== undefined) return prefix;
  const found = 'it has neither meta/ijbb_face_tid_mid.txt nor meta/ijbc_face_tid_mid.txt';
  throw new FormatError(root, 'IJB-B or IJB-C', found);
}

/**
 * Reads `meta/ijbX_name_5pts_score.txt` (name, ten numbers, score) and `meta/ijbX_face_tid_mid.txt` (name, template, media), whose
 * lines are of the same images. Source: deepinsight/insightface recognition/arcface_torch/eval_ijbc.py.
 *
 * @throws FormatError, DataMissingError
 */
export async function readIjbImages(root: string): Promise<IjbImages> {
  const prefix = ijbPrefix(root);
  const names: string[] = [];
  const landmarks = column(Float64Array);
  const scores = column(Float64Array);
  const landmarksPath = join(root, 'meta', `${prefix}_name_5pts_score.txt`);
  for await (const { text, number } of textLines(landmarksPath, 'a list of landmarks')) {
    const [name = '', ...fields] = text.trim().split(/\s+/);
    const numbers = fields.map(Number);
    if (numbers.length !== 11 || !numbers.every(Number.isFinite)) {
      const found = `line ${number}: expected a name and 11 numbers, got '${text}'`;
      throw new FormatError(landmarksPath, 'a list of landmarks', found);
    }
    names.push(name);
    numbers.slice(0, 10).forEach((value) => landmarks.push(value));
    scores.push(numbers[10] as number);
  }
  const templates = column(Int32Array);
  const media = column(Int32Array);
  const idsPath = join(root, 'meta', `${prefix}_face_tid_mid.txt`);
  for await (const [template, medium] of integerRows(idsPath, { firstColumn: 1 })) {
    templates.push(template as number);
    media.push(medium as number);
  }
  const { length } = templates.values();
  if (length !== names.length) {
    const found = `it has ${length} lines, the list of landmarks ${names.length}`;
    throw new FormatError(idsPath, 'a list of templates and media', found);
  }
  return {
    names,
    landmarks: landmarks.values(),
    scores: scores.values(),
    templates: templates.values(),
    media: media.values(),
  };
}

/** Reads `meta/ijbX_template_pair_label.txt`: two templates and 1 or 0 on each line. @throws FormatError, DataMissingError */
export async function readTemplatePairs(root: string): Promise<TemplatePairs> {
  const path = join(root, 'meta', `${ijbPrefix(root)}_template_pair_label.txt`);
  const first = column(Int32Array);
  const second = column(Int32Array);
  const same = column(Uint8Array);
  for await (const [a, b, label] of integerRows(path, { firstColumn: 0 })) {
    if (label !== 0 && label !== 1)
      throw new FormatError(path, 'a list of pairs of templates', `a label is ${label}, expected 0 or 1`);
    first.push(a as number);
    second.push(b as number);
    same.push(label);
  }
  const labels = same.values();
  return { first: first.values(), second: second.values(), same: labels, notes: shortListNotes(path, labels.length) };
}

/**
 * Reads the lists for 1:N identification: both halves of the gallery, which has one template for each subject, and the
 * probes (queries), which mix photos and video frames.
 * @throws FormatError, DataMissingError
 */
export async function readIdentification(
  root: string,
): Promise<{ readonly gallery: TemplateSubjects; readonly probes: TemplateSubjects }> {
  const prefix = ijbPrefix(root);
  const listOf = (name: string): Promise<TemplateSubjects> =>
    readTemplateSubjects(join(root, 'meta', `${prefix}_1N_${name}.csv`));
  const [first, second] = prefix === 'ijbb' ? ['S1', 'S2'] : ['G1', 'G2'];
  const [a, b] = [await listOf(`gallery_${first}`), await listOf(`gallery_${second}`)];
  return {
    gallery: {
      templates: Int32Array.from([...a.templates, ...b.templates]),
      subjects: Int32Array.from([...a.subjects, ...b.subjects]),
    },
    probes: await listOf('probe_mixed'),
  };
}

/** Reads a CSV whose first columns are template and subject. It has a row for each image, so repeated templates are merged. */
async function readTemplateSubjects(path: string): Promise<TemplateSubjects> {
  const subjectOf = new Map<number, number>();
  for await (const { text, number } of textLines(path, 'a list of templates')) {
    if (number === 1) continue; // The first line is the header.
    const [template = null, subject = null] = text.split(',').map((field) => integer(field.trim()));
    if (template === null || subject === null) {
      const found = `line ${number}: expected template and subject, got '${text}'`;
      throw new FormatError(path, 'a list of templates', found);
    }
    subjectOf.set(template, subject);
  }
  return { templates: Int32Array.from(subjectOf.keys()), subjects: Int32Array.from(subjectOf.values()) };
}

/** Reads rows of three whitespace-separated fields, and parses those from `firstColumn` on as integers. */
async function* integerRows(path: string, { firstColumn }: { firstColumn: number }): AsyncGenerator<(number | null)[]> {
  for await (const { text, number } of textLines(path, 'a list of numbers')) {
    const fields = text.trim().split(/\s+/);
    const row = fields.slice(firstColumn).map(integer);
    if (fields.length !== 3 || row.includes(null)) {
      throw new FormatError(path, 'a list of numbers', `line ${number}: expected 3 columns, got '${text}'`);
    }
    yield row;
  }
}

function integer(text: string): number | null {
  return /^-?\d{1,9}$/.test(text) ? Number(text) : null;
}
