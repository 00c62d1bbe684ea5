import { expect, it } from 'vitest';
import * as z from 'zod';
import { parseRequest } from '../src/api/parse-request.ts';

it('calls an empty label too short, and does not read it as an empty list', () => {
  const rules = { options: z.object({ label: z.string().min(1) }), maxImages: 1 };
  expect(() => parseRequest('/items?label=', '', null, rules)).toThrow(/'label'.*>=1 characters/);
});
