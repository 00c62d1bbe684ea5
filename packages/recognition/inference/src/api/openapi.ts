import { CIRCLET_VERSION } from '@circlet/common';
import * as z from 'zod';
import type { Endpoint } from './endpoints.ts';
import { inputSchemas } from './parse-request.ts';

/** The answer of `GET /`. */
const About = z.object({
  model: z.object({
    name: z.string(),
    sha256: z.string(),
    inputShape: z.array(z.int()),
    dimension: z.int(),
    faces: z.boolean().describe('Whether the model finds and aligns the faces of a photo.'),
  }),
  threshold: z.looseObject({ value: z.number() }).nullable().describe('The calibration of /compare.'),
  index: z
    .object({
      rows: z.int(),
      editable: z.boolean().describe('Whether this token can change the index.'),
      readOnlyToken: z.literal(true).optional().describe('It is set if another token could.'),
    })
    .nullable(),
  limits: z.object({ maxBodyBytes: z.int(), maxImages: z.int(), maxQueue: z.int(), bodyTimeoutSeconds: z.number() }),
});

const Failure = z.object({
  error: z.object({ code: z.string().describe('It is explained in docs/reference/errors.md.'), message: z.string() }),
});

const ACCESS_ERRORS = {
  401: 'The token is missing or wrong.',
  421: 'The Host header does not name this host.',
  429: 'There are too many requests. Retry-After says when to try again.',
  500: 'The server has failed, and its log says why.',
  503: 'The server or its index is busy, unavailable or stopping.',
};

const ERRORS = {
  ...ACCESS_ERRORS,
  400: 'The request is malformed.',
  403: 'The request comes from a page of an origin that is not allowed, or its token can only read.',
  404: 'The server has no such index or item.',
  408: 'The body did not arrive in time.',
  409: 'The index has been embedded again with another model.',
  413: 'The body is too large, or has too many images.',
  415: 'The body is compressed.',
  422: 'An image cannot be read, or a face model finds no face in it.',
  507: "The index's disk is full or cannot be written.",
};

const ONE_PIXEL_PNG =
  'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';

function jsonSchema(schema: z.ZodType, io: 'input' | 'output'): z.core.JSONSchema.JSONSchema {
  const { $schema: _dialect, ...converted } = z.toJSONSchema(schema, {
    io,
    // A later release may add fields to an answer.
    override: ({ jsonSchema: node }) => {
      if (io === 'output' && node.additionalProperties === false) delete node.additionalProperties;
    },
  });
  return converted;
}

const json = (schema: z.ZodType): object => ({ 'application/json': { schema: jsonSchema(schema, 'output') } });

function responses(content: object, errors: Readonly<Record<number, string>>): object {
  const failure = { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } };
  return {
    200: { description: 'The request has succeeded.', content },
    ...Object.fromEntries(
      Object.entries(errors).map(([status, text]) => [status, { description: text, content: failure }]),
    ),
    // Node refuses such a request before it is routed, so the answer has no body.
    431: { description: 'The URL or the headers are too long. Send a long list of ids or keys as a JSON body.' },
  };
}

/** Describes one endpoint. A POST of images takes options in the body too, so none is required in its query string. */
function operationOf(endpoint: Endpoint, maxImages: number): object {
  const { method, path, name, summary, options, response } = endpoint;
  const { properties = {}, required = [] } = jsonSchema(options, 'input');
  const hasImages = method === 'post' && endpoint.hasNoImages !== true;
  const parameters = Object.entries(properties as Record<string, z.core.JSONSchema.JSONSchema>).map(
    ([key, schema]) => ({
      name: key,
      in: path.includes(`{${key}}`) ? 'path' : 'query',
      required: !hasImages && required.includes(key),
      description: schema.description,
      ...(schema.type === 'object' || schema.type === 'array'
        ? { content: { 'application/json': { schema } } }
        : { schema }),
    }),
  );
  const file = { type: 'string', format: 'binary' };
  const inputs = inputSchemas({ ...endpoint, maxImages });
  const fields = z.strictObject({ ...inputs, ...options.shape }).partial();
  const requiredNote = required.map((key) => ` Give ${key} here or in the query string.`).join('');
  const requestBody = {
    required: true,
    description: `Send ${Object.keys(inputs).join(', ')} in JSON, or files in a form, or one image file as the body.${requiredNote}`,
    content: {
      'application/json': {
        schema: { ...jsonSchema(fields, 'input'), oneOf: Object.keys(inputs).map((key) => ({ required: [key] })) },
        example: { images: [ONE_PIXEL_PNG, ONE_PIXEL_PNG], ...(required.includes('label') && { label: 'blue-mug' }) },
      },
      'multipart/form-data': {
        schema: {
          type: 'object',
          properties: { images: { type: 'array', items: file, minItems: 1, maxItems: maxImages }, ...properties },
          required: ['images'],
        },
      },
      'application/octet-stream': { schema: file },
    },
  };
  return {
    operationId: name,
    summary,
    parameters,
    ...(hasImages && { requestBody }),
    responses: responses(response === 'image/jpeg' ? { [response]: { schema: file } } : json(response), ERRORS),
  };
}

/** Describes the server in OpenAPI 3.1, from the schemas that parse its requests. */
export function openApiDocument(
  endpoints: readonly Endpoint[],
  { maxImages, hasToken }: { readonly maxImages: number; readonly hasToken: boolean },
): object {
  const get = (operationId: string, summary: string, content: object, overrides = {}) => ({
    get: { operationId, summary, responses: responses(content, ACCESS_ERRORS), ...overrides },
  });
  const health = json(z.object({ status: z.enum(['ok', 'stopping', 'index-unavailable']) }));
  const paths: Record<string, object> = {
    '/': get('describe', 'Describes the model, the index and the limits. A browser gets the page.', json(About)),
    '/health': get('health', 'Tells whether the server takes requests.', health, {
      security: [],
      responses: {
        ...responses(health, ACCESS_ERRORS),
        503: { description: 'It is stopping, or its index does not answer.', content: health },
      },
    }),
    '/metrics': get('metrics', 'Returns metrics for Prometheus.', { 'text/plain': { schema: { type: 'string' } } }),
  };
  for (const endpoint of endpoints) {
    paths[endpoint.path] = { ...paths[endpoint.path], [endpoint.method]: operationOf(endpoint, maxImages) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Circlet',
      version: CIRCLET_VERSION,
      description: 'Embeds, compares, enrols and identifies images.',
    },
    security: hasToken ? [{ token: [] }] : [],
    paths,
    components: {
      schemas: { Error: jsonSchema(Failure, 'output') },
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    },
  };
}
