import { describe } from 'vitest';

// These files limit their tables with firstInTest(). Imported from here, they run every row.
describe('commit-flags', async () => void (await import('./commit-flags.test.ts')));
describe('engines', async () => void (await import('./engines.test.ts')));
describe('loss-scaling', async () => void (await import('./loss-scaling.test.ts')));
describe('memory', async () => void (await import('./memory.test.ts')));
describe('sharded-head', async () => void (await import('./sharded-head.test.ts')));
describe('trainer', async () => void (await import('./trainer.test.ts')));
describe('workers', async () => void (await import('./workers.test.ts')));
