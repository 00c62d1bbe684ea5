// Where test files share a process, an image that one test has made Circlet skip would change how the next test's reads
// fail. Projects that read images therefore name this as a setup file.
import { beforeEach } from 'vitest';

// An import at the top would load the modules before a test file can mock what they import.
beforeEach(async () => (await import('@circlet/data/internal')).forgetSkips());
