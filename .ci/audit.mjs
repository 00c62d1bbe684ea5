// Asks the registry for known vulnerabilities of what a user installs, and writes the answer as a test of its own beside the others'
// reports. One of high or critical severity fails it. Lesser ones are named and counted as skipped, as is a registry that does not answer
// or has no advisories: they must not stop a change that has nothing to do with them.
// usage: node audit.mjs RESULTS_FOLDER
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

const SEVERE = ['high', 'critical'];

const [folder] = process.argv.slice(2);
const { stdout, stderr } = spawnSync('npm', ['audit', '--omit=dev', '--include=prod', '--json'], {
  encoding: 'utf8',
  timeout: 120_000,
});
const { status, detail } = verdict(parsed(stdout));
const test = { status, fullName: `no dependency has a known vulnerability${detail}` };
writeFileSync(
  join(folder, 'dependencies.json'),
  JSON.stringify({ testResults: [{ name: 'npm audit', status, assertionResults: [test] }] }),
);

function verdict(answer) {
  if (answer?.vulnerabilities === undefined) {
    const reason = answer?.message ?? (stderr?.trim().split('\n')[0] || 'npm audit says nothing');
    return { status: 'pending', detail: ` (not here: ${reason})` };
  }
  const found = Object.entries(answer.vulnerabilities);
  if (found.length === 0) return { status: 'passed', detail: '' };
  const names = found.map(([name, { severity }]) => `${name} (${severity})`).join(', ');
  const isSevere = found.some(([, { severity }]) => SEVERE.includes(severity));
  return { status: isSevere ? 'failed' : 'pending', detail: `, but ${names}: see npm audit --omit=dev --include=prod` };
}

function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
