// This does the job of tools/testing/skips.ts for this project, whose tests import its sources and not its build.
import { beforeEach } from 'vitest';

beforeEach(async () => (await import('../../src/core/read-or-skip.ts')).forgetSkips());
