import { isRecord, readable } from '@circlet/common';
import { ApiError } from './responses.ts';

export interface ApiRequest {
  /** The bytes of each image file, in the order of the request. */
  readonly images: readonly Buffer[];
  /** The options from the query string and the body. */
  readonly options: Readonly<Record<string, string>>;
}

export interface RequestRules {
  readonly optionNames: readonly string[];
  readonly maxImages: number;
}

type Content = { readonly images: Buffer[]; readonly options: [name: string, value: string][] };

/**
 * Reads a multipart form, JSON with base64, or else the body as one image. Nothing in a request is ever used as a path or a URL.
 *
 * @throws ApiError
 */
export function parseRequest(url: string, contentType: string, body: Buffer, rules: RequestRules): ApiRequest {
  if (body.length === 0)
    throw new ApiError(400, 'The request has no body. Send an image, as in: curl --data-binary @photo.jpg');
  const content: Content = /^multipart\/form-data/i.test(contentType)
    ? parseMultipart(contentType, body, rules)
    : /^application\/json/i.test(contentType) || body.toString('latin1', 0, 1) === '{'
      ? parseJson(body, rules)
      : { images: [body], options: [] };
  const options = [...new URLSearchParams(/\?(.*)/.exec(url)?.[1]), ...content.options];
  for (const [name] of options) {
    if (rules.optionNames.includes(name)) continue;
    const known = rules.optionNames.length === 0 ? 'no options' : `only the options ${rules.optionNames.join(' and ')}`;
    throw new ApiError(
      400,
      `'${readable(name, 40)}' is unknown. This route takes ${known}, and image files as the body, as form files, or in base64 as "image" or "images".`,
    );
  }
  if (content.images.length === 0) throw new ApiError(400, 'The request has no image.');
  if (content.images.length > rules.maxImages) throw tooManyImages(rules);
  return { images: content.images, options: Object.fromEntries(options) };
}

function tooManyImages({ maxImages }: RequestRules): ApiError {
  return new ApiError(413, `A request may have at most ${maxImages} images. Send them in several requests.`);
}

function parseJson(body: Buffer, rules: RequestRules): Content {
  // JSON of millions of tiny values takes many times its size to parse, so brackets and commas are counted first. An
  // image may need two commas, because a data URL contains one.
  let numLeft = 2 * rules.maxImages + 16;
  for (const character of '[{,') {
    for (let at = body.indexOf(character); at >= 0; at = body.indexOf(character, at + 1)) {
      if (--numLeft < 0) throw tooManyImages(rules);
    }
  }
  let value: unknown;
  try {
    value = JSON.parse(body.toString('utf8'));
  } catch {
    throw new ApiError(400, 'The body is not valid JSON.');
  }
  if (!isRecord(value)) throw new ApiError(400, 'Expected a JSON object such as {"images": ["BASE64"]}.');
  const { image = [], images = [], ...options } = value;
  return {
    images: [image, images].flat().map(decodeBase64),
    options: Object.entries(options).map(([key, raw]) => [key, typeof raw === 'string' ? raw : JSON.stringify(raw)]),
  };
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
function parseMultipart(contentType: string, body: Buffer, rules: RequestRules): Content {
  const malformed = (): ApiError => new ApiError(400, 'The multipart body is malformed or cut off.');
  const [, quoted, bare] = /;\s*boundary=(?:"([^"]{1,70})"|([^\s;"]{1,70}))/i.exec(contentType) ?? [];
  const boundary = quoted ?? bare;
  if (boundary === undefined) throw new ApiError(400, 'The multipart Content-Type has no boundary.');
  const content: Content = { images: [], options: [] };
  const first = body.indexOf(`--${boundary}`);
  if (first < 0) throw malformed();
  for (let at = first + boundary.length + 2; body.toString('latin1', at, at + 2) !== '--';) {
    if (content.images.length + content.options.length > rules.maxImages + rules.optionNames.length) {
      throw tooManyImages(rules);
    }
    const end = body.indexOf(`\r\n--${boundary}`, at);
    const headerLength = body.subarray(at, Math.min(end, at + MAX_PART_HEADER_BYTES)).indexOf('\r\n\r\n');
    if (end < 0 || headerLength < 0) throw malformed();
    const disposition = /^content-disposition:(.*)/im.exec(body.toString('latin1', at, at + headerLength))?.[1] ?? '';
    const name = /;\s*name="?([^";]*)/i.exec(disposition)?.[1] ?? '';
    const part = body.subarray(at + headerLength + 4, end);
    if (/;\s*filename\*?=/i.test(disposition) || name === 'image' || name === 'images') content.images.push(part);
    else content.options.push([name, part.toString('utf8', 0, MAX_PART_HEADER_BYTES)]);
    at = end + boundary.length + 4;
  }
  return content;
}

const MAX_PART_HEADER_BYTES = 4_096;
