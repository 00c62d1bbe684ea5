import type { Place } from '../../e2e/support/place.ts';
import { circlet, kill, type RunningProgram } from '../../e2e/support/program.ts';

/** The variables that srun gives a task of a step on one node. */
export function slurmVariables(place: Place, rank: number, size: number): Record<string, string> {
  return {
    // The job's id decides the port, so each test has its own.
    ...{ SLURM_JOB_ID: place.path, SLURM_STEP_ID: '0', SLURM_STEP_NUM_NODES: '1', SLURM_CPUS_PER_TASK: '1' },
    ...{ SLURM_PROCID: String(rank), SLURM_STEP_NUM_TASKS: String(size) },
  };
}

export function slurmTask(place: Place, rank: number, size: number, args: readonly string[]): RunningProgram {
  return circlet(['launch', ...args], { cwd: place.path, env: slurmVariables(place, rank, size) });
}

/** Signals every process of the programs, as Slurm does. */
export function signalAll(programs: readonly RunningProgram[], signal: NodeJS.Signals): void {
  programs.flatMap((program) => program.processes()).forEach(({ pid }) => kill(pid, signal));
}

export function exitCodes(programs: readonly RunningProgram[]): Promise<(number | null)[]> {
  return Promise.all(programs.map(async (program) => (await program.ended).code));
}
