import { isRecord, readable } from '@circlet/common';
import * as z from 'zod';
import { MAX_EDITED_ITEMS, MAX_FIELD_BYTES, MAX_METADATA_VALUES } from './limits.ts';
import { ApiError } from './responses.ts';

export interface ApiRequest<Options> {
  /** The bytes of each image file, in the order of the request. */
  readonly images: readonly Buffer[];
  /** The embeddings that the request has in place of images, scaled to length 1. */
  readonly vectors: readonly Float32Array[];
  /** The options from the path, the query string and the body. */
  readonly options: Options;
}

export interface RequestRules<Options extends z.ZodObject = z.ZodObject> {
  readonly options: Options;
  /** The length of the vectors that the route takes in place of images, if it does. */
  readonly dimension?: number;
  /** Whether a POST has only options, in its query string or as a JSON object. */
  readonly hasNoImages?: true;
}

const MAX_PART_HEADER_BYTES = 4_096;
const UNREPEATABLE_OPTIONS = ['label', 'id', 'ids', 'keys', 'from', 'to', 'box', 'boxes'];

type Rules = RequestRules & { readonly maxImages: number };

type Content = { readonly images: Buffer[]; readonly fields: [name: string, value: unknown][] };

/** Returns the fields that may carry a request's images or vectors in JSON. */
export function inputSchemas({ dimension, maxImages }: Omit<Rules, 'options'>): Record<string, z.ZodType> {
  const image = z
    .string()
    .meta({ contentEncoding: 'base64', description: 'An image file in base64, or as a data URL.' });
  const images = { image, images: z.array(image).min(1).max(maxImages) };
  if (dimension === undefined) return images;
  const vector = z.array(z.number()).length(dimension).describe("An embedding by the server's model.");
  return { ...images, vector, vectors: z.array(vector).min(1).max(maxImages) };
}

/**
 * Reads the options, and the body as a multipart form, as JSON with base64, or else as one image. Nothing in a request is
 * ever used as a path or a URL.
 *
 * @param body - It is null for a method that has none.
 * @throws ApiError
 */
export function parseRequest(
  url: string,
  contentType: string,
  body: Buffer | null,
  rules: Rules,
): ApiRequest<Record<string, unknown>> {
  const takesImages = body !== null && rules.hasNoImages !== true;
  const isEmpty = body === null || (!takesImages && body.length === 0);
  const { images, fields } = isEmpty ? { images: [], fields: [] } : parseBody(contentType, body, rules);
  if (!takesImages && images.length > 0) {
    throw new ApiError(400, 'This route takes no image. Send its options in the query string, or as a JSON object.');
  }
  const [, path = '', query] = /^([^?]*)\??(.*)/.exec(url) ?? [];
  // A number in the path, as in `/items/17/move`, is the option `id`.
  const id = /\/(\d+)/.exec(path)?.[1];
  const valuesByName = new Map<string, unknown>(id === undefined ? [] : [['id', id]]);
  for (const [name, value] of [...new URLSearchParams(query), ...fields]) {
    // Keeping the last of two labels would enrol or erase the wrong images.
    if (valuesByName.has(name) && valuesByName.get(name) !== value && UNREPEATABLE_OPTIONS.includes(name)) {
      throw new ApiError(400, `'${name}' is given twice. Send a request for each.`);
    }
    valuesByName.set(name, value);
  }
  const vectors = rules.dimension === undefined ? [] : takeVectors(valuesByName, rules);
  const options = parseFields(rules.options, valuesByName, takesImages);
  if (images.length > rules.maxImages) throw tooManyImages(rules);
  if (images.length > 0 && vectors.length > 0) throw new ApiError(400, 'Send images or vectors, but not both.');
  if (takesImages && images.length + vectors.length === 0) throw new ApiError(400, 'The request has no image.');
  return { images, vectors, options };
}

/** Parses the fields by a schema. A query string or a form has only text, which is read as the type that is expected. */
function parseFields(
  schema: z.ZodObject,
  fields: ReadonlyMap<string, unknown>,
  takesImages = true,
): Record<string, unknown> {
  const names = Object.keys(schema.shape);
  const entries = [...fields].map(([name, value]): [string, unknown] => {
    // `readable` shortens the client's text and makes it safe to print.
    if (!names.includes(name)) {
      const known = names.length === 0 ? 'no options' : `only the options ${names.join(', ')}`;
      const images = ', and image files as the body, as form files, or in base64 as "image" or "images"';
      throw new ApiError(
        400,
        `'${readable(name, 40)}' is unknown. This route takes ${known}${takesImages ? images : ''}.`,
      );
    }
    if (typeof value !== 'string' || z.safeParse(schema.shape[name] as z.ZodType, value).success) return [name, value];
    if (value.trim() === '') return [name, value];
    if (Number.isFinite(Number(value))) return [name, Number(value)];
    // A box may come without its brackets.
    return [name, parsedJson(value) ?? parsedJson(`[${value}]`) ?? value];
  });
  const { data, error } = schema.safeParse(Object.fromEntries(entries));
  if (error === undefined) return data;
  const [{ path, message }] = error.issues as [z.core.$ZodIssue];
  const name = readable(path.join('.'), 40);
  throw new ApiError(
    400,
    fields.has(String(path[0])) ? `'${name}' is wrong. ${message}.` : `The option '${name}' is missing.`,
  );
}

/** Removes `vector` and `vectors` from the fields, and returns them. */
function takeVectors(fields: Map<string, unknown>, rules: Rules): Float32Array[] {
  const valuesByName = new Map([...fields].filter(([name]) => name === 'vector' || name === 'vectors'));
  if (valuesByName.size === 0) return [];
  valuesByName.forEach((_, name) => fields.delete(name));
  const parsed = parseFields(z.object(inputSchemas(rules)).partial(), valuesByName) as {
    vector?: number[];
    vectors?: number[][];
  };
  const vectors = [...(parsed.vector ? [parsed.vector] : []), ...(parsed.vectors ?? [])];
  if (vectors.length > rules.maxImages) throw tooManyImages(rules);
  return vectors.map((values) => {
    const length = Math.hypot(...values);
    if (length > 0 && length < Infinity) return Float32Array.from(values, (value) => value / length);
    throw new ApiError(400, 'A vector of zeros has no direction. Send an embedding that /embed has returned.');
  });
}

function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function parseBody(contentType: string, body: Buffer, rules: Rules): Content {
  if (body.length === 0)
    throw new ApiError(400, 'The request has no body. Send an image, as in: curl --data-binary @photo.jpg');
  if (/^multipart\/form-data/i.test(contentType)) return parseMultipart(contentType, body, rules);
  const isJson = /^application\/json/i.test(contentType) || body.toString('latin1', 0, 1) === '{';
  return isJson ? parseJson(body, rules) : { images: [body], fields: [] };
}

function tooManyImages({ maxImages, dimension }: Rules): ApiError {
  const what = dimension === undefined ? 'images' : 'images or vectors, and a little metadata';
  return new ApiError(413, `A request may have at most ${maxImages} ${what}. Send them in several requests.`);
}

function parseJson(body: Buffer, rules: Rules): Content {
  assertFewValues(body, rules);
  const value = parsedJson(body.toString('utf8'));
  if (value === undefined) throw new ApiError(400, 'The body is not valid JSON.');
  if (!isRecord(value)) throw new ApiError(400, 'Expected a JSON object such as {"images": ["BASE64"]}.');
  const { image = [], images = [], ...fields } = value;
  return { images: [image, images].flat().map(decodeBase64), fields: Object.entries(fields) };
}

/** JSON of millions of tiny values takes many times its size to parse, so its brackets and commas are counted first. */
function assertFewValues(body: Buffer, rules: Rules): void {
  const { maxImages, dimension, options } = rules;
  const hasNestedOptions = ['metadata', 'boxes', 'keys'].some((name) => name in options.shape);
  // An image may need two commas, because a data URL contains one. A vector needs one for each dimension.
  const forInputs = (2 + (dimension ?? 0)) * maxImages;
  const forOptions = 16 + (hasNestedOptions ? MAX_METADATA_VALUES : 0); // 16 covers outer brackets and plain options.
  let numSeparatorsLeft = forInputs + forOptions + ('ids' in options.shape ? MAX_EDITED_ITEMS : 0);
  for (const character of '[{,') {
    for (let at = body.indexOf(character); at >= 0; at = body.indexOf(character, at + 1)) {
      if (--numSeparatorsLeft < 0) throw tooManyImages(rules);
    }
  }
}

function decodeBase64(text: unknown, index: number): Buffer {
  const base64 = typeof text === 'string' ? text.replace(/^data:[^,]{0,100};base64,/, '') : null;
  if (base64 !== null && !/[^\w+/=\r\n-]/.test(base64)) return Buffer.from(base64, 'base64');
  throw new ApiError(
    400,
    `Image ${index + 1} is not base64. Send the contents of the file: the server reads no paths or URLs.`,
  );
}

/** Parses RFC 7578 without copying. A part is an image if it has a file name or is called `image` or `images`, else an option. */
function parseMultipart(contentType: string, body: Buffer, rules: Rules): Content {
  const malformed = (): ApiError => new ApiError(400, 'The multipart body is malformed or cut off.');
  const [, quoted, bare] = /;\s*boundary=(?:"([^"]{1,70})"|([^\s;"]{1,70}))/i.exec(contentType) ?? [];
  const boundary = quoted ?? bare;
  if (boundary === undefined) throw new ApiError(400, 'The multipart Content-Type has no boundary.');
  const content: Content = { images: [], fields: [] };
  const first = body.indexOf(`--${boundary}`);
  if (first < 0) throw malformed();
  // `at` lies just after a boundary. Two more hyphens there end the body.
  for (let at = first + '--'.length + boundary.length; body.toString('latin1', at, at + 2) !== '--';) {
    if (content.images.length + content.fields.length > rules.maxImages + Object.keys(rules.options.shape).length) {
      throw tooManyImages(rules);
    }
    const end = body.indexOf(`\r\n--${boundary}`, at);
    const headerLength = body.subarray(at, Math.min(end, at + MAX_PART_HEADER_BYTES)).indexOf('\r\n\r\n');
    if (end < 0 || headerLength < 0) throw malformed();
    const disposition = /^content-disposition:(.*)/im.exec(body.toString('latin1', at, at + headerLength))?.[1] ?? '';
    const name = /;\s*name="?([^";]*)/i.exec(disposition)?.[1] ?? '';
    const part = body.subarray(at + headerLength + '\r\n\r\n'.length, end);
    if (/;\s*filename\*?=/i.test(disposition) || name === 'image' || name === 'images') content.images.push(part);
    else if (part.length <= MAX_FIELD_BYTES) content.fields.push([name, part.toString('utf8')]);
    else
      throw new ApiError(
        413,
        `The field '${readable(name, 40)}' has more than ${MAX_FIELD_BYTES} bytes. Send an image as a file.`,
      );
    at = end + '\r\n--'.length + boundary.length;
  }
  return content;
}
