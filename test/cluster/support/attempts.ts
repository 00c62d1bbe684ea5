import { expect } from 'vitest';
import { auditOf } from '../../e2e/support/audit.ts';
import { until } from '../../e2e/support/deadline.ts';
import type { RunEvent } from '../../e2e/support/events.ts';
import type { Place } from '../../e2e/support/place.ts';
import { abridged, type RunningProgram } from '../../e2e/support/program.ts';
import { ENDLESS } from '../../e2e/support/recipe.ts';
import { checkpointsOf } from '../../e2e/support/runs.ts';

/** The flags of a run that never ends by itself and has no periodic checkpoints, so that each checkpoint is one that a stop wrote. */
export function endlessRun(place: Place, runDir = 'runs/job'): string[] {
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
  return [`--recipe=${recipe}`, `--run-dir=${runDir}`, '--device=cpu', '--log-format=json', '--skip-embeddings'];
}

function isBeginning({ event }: RunEvent): boolean {
  return event === 'training started' || event === 'generation committed';
}

/** Matches the event by which a generation of so many workers begins to train. */
export function beginsWith(workers: number): (event: RunEvent) => boolean {
  return (event) => isBeginning(event) && event['workers'] === workers;
}

/** The step from which the latest attempt has trained. */
export function firstStepOf(place: Place, folder: string): unknown {
  return eventsNamed(place, folder, 'training').at(-1)?.['firstStep'];
}

function eventsNamed(place: Place, folder: string, name: string): RunEvent[] {
  return place.events(folder).filter(({ event }) => event === name);
}

/** Waits until the run in a folder has begun to train for the nth time, and returns that event. It fails if a program exits first. */
export async function trainsAgain(
  place: Place,
  folder: string,
  nth: number,
  ...programs: RunningProgram[]
): Promise<RunEvent> {
  const begun = (): RunEvent[] => {
    const exited = programs.find(({ child }) => child.exitCode !== null);
    if (exited !== undefined) throw new Error(`A program exited before generation ${nth}:\n${abridged(exited.output)}`);
    return place.events(folder).filter(isBeginning);
  };
  return (await until(`generation ${nth} in ${folder}`, begun, (all) => all.length >= nth))[nth - 1] as RunEvent;
}

/** Asserts that the nth attempt that ended in order was stopped with a checkpoint of its last step, and returns that step. */
export function expectSavedOnStop(place: Place, folder: string, nth: number): number {
  const ended = eventsNamed(place, folder, 'ended')[nth - 1];
  expect(ended, JSON.stringify(place.events(folder).slice(-8))).toMatchObject({ complete: false });
  const steps = ended?.['steps'] as number;
  expect(checkpointsOf(place, folder).map((name) => Number(name.slice('step-'.length)))).toContain(steps);
  return steps;
}

/** Asserts that the ledger proves a finished run, and returns the number of workers in each generation. */
export async function expectProven(place: Place, folder: string, steps: number): Promise<number[]> {
  const audit = await auditOf(place, folder);
  expect(audit).toMatchObject({ isProven: true, steps, findings: [] });
  return audit.generations.map(({ workers }) => workers);
}
