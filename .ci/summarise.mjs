// Adds up Vitest's JSON reports, and prints the closing line `N passed, N failed`. Besides a failed test, each of these counts as a
// failure: a skip that is not expected, a test file that did not run although it was its turn, and a failed stage.
// usage: node summarise.mjs RESULTS_FOLDER [FAILED_STAGE ...], in the workspace, with the CIRCLET_TEST_EXCLUDE of the tests
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';

/** CI cannot install what these tests need, so they may skip. Each pattern matches `file: full name of the test`. */
const EXPECTED_SKIPS = [
  // The host has no IPv6, no address besides the loopback, or no writable freezer cgroup.
  /\/(control-security|control-link|ipv6|page-owner)\.test\.ts: .*IPv6/,
  /security\/test\/page\.test\.ts: .*on an address of this host/,
  /cluster\/slurm\.long\.test\.ts: .*cgroup/,
  // Only root can act as another user.
  /page-owner\.test\.ts: .*another user/,
  // The registry has no advisories, or only lesser ones.
  /^npm audit: /,
];

const NUM_SLOWEST = 15;

const [folder, ...failedStages] = process.argv.slice(2);
const suites = readdirSync(folder, { recursive: true })
  .filter((name) => name.endsWith('.json'))
  .flatMap((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')).testResults)
  .map((suite) => ({ ...suite, file: relative('.', suite.name) }));

let numPassed = 0;
const skips = [];
const failures = [];
for (const { file, status, message, assertionResults } of suites) {
  // A file fails without a failed test if it cannot be loaded, or if one of its hooks throws.
  if (status === 'failed' && assertionResults.every((test) => test.status !== 'failed')) {
    failures.push(`${file}\n${indented(message)}`);
  }
  for (const test of assertionResults) {
    const name = `${file}: ${test.fullName}`;
    if (test.status === 'passed') numPassed++;
    else if (test.status === 'failed') failures.push(`${name}\n${indented(test.failureMessages?.join('\n'))}`);
    else if (EXPECTED_SKIPS.some((pattern) => pattern.test(name))) skips.push(name);
    else
      failures.push(
        `${name}\n    It was skipped. Install what it needs in .ci/tools, or list it in .ci/summarise.mjs.`,
      );
  }
}

const waiting = process.env.CIRCLET_TEST_EXCLUDE?.match(/\S+/g) ?? [];
const accounted = new Set([...waiting, ...suites.map(({ file }) => file)]);
const testFiles = execFileSync('git', ['ls-files', '*.test.ts'], { encoding: 'utf8' }).match(/.+/g) ?? [];
failures.push(...testFiles.filter((file) => !accounted.has(file)).map((file) => `${file} did not run.`));

// A failed test explains why its stage failed, but a stage of tests can also fail on an error outside all tests.
const hasFailedTest = suites.some(({ status }) => status === 'failed');
const otherStages = failedStages.filter((stage) => !(hasFailedTest && stage.startsWith('test')));
failures.push(...otherStages.map((stage) => `the stage ${stage}`));

const secondsOf = ({ startTime = 0, endTime = 0 }) => Math.round((endTime - startTime) / 1000);
for (const suite of suites.toSorted((a, b) => secondsOf(b) - secondsOf(a)).slice(0, NUM_SLOWEST)) {
  console.log(`slow: ${suite.file} took ${secondsOf(suite)} s`);
}
for (const file of waiting) console.log(`not its turn: ${file}`);
for (const name of skips) console.log(`skipped: ${name}`);
// Failures are said again here, because the end of a long log is often all that is kept.
for (const failure of failures) console.log(`failed: ${failure}`);
console.log(`${skips.length} skipped`);
console.log(`${numPassed} passed, ${failures.length} failed`);
process.exitCode = failures.length === 0 ? 0 : 1;

function indented(text = '') {
  return text.slice(0, 2_000).replace(/^/gm, '    ');
}
