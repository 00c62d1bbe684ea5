import { describe } from 'vitest';

// This file limits its tables with firstInTest(). Imported from here, it runs every row.
describe('export', async () => void (await import('./export.test.ts')));
