import { describe } from 'vitest';

// This file limits its tables with firstInTest(). Imported from here, it runs every row.
describe('parity', async () => void (await import('./parity.test.ts')));
