import { describe, expect, it } from 'vitest';
import { usageError } from '../../../../vitest.matchers.ts';
import { allocatedCores } from '../../src/settings/defaults.ts';
import { idleNodesWarning, parseRendezvous, resolveTask } from '../../src/launchers/task.ts';

const batch = {
  SLURM_JOB_ID: '7',
  SLURM_PROCID: '0',
  SLURM_NTASKS: '8',
  SLURM_JOB_NUM_NODES: '4',
  SLURM_JOB_NODELIST: 'n[1-4]',
};
const step = {
  ...batch,
  SLURM_STEP_ID: '0',
  SLURM_PROCID: '1',
  SLURM_STEP_NUM_TASKS: '2',
  SLURM_STEP_NODELIST: 'n[3-4]',
};
const mpi = { OMPI_COMM_WORLD_RANK: '3', OMPI_COMM_WORLD_SIZE: '4', OMPI_COMM_WORLD_LOCAL_SIZE: '2' };
const torchrun = { RANK: '5', WORLD_SIZE: '8', LOCAL_WORLD_SIZE: '4', MASTER_ADDR: 'head', MASTER_PORT: '29500' };
const pod = { JOB_COMPLETION_INDEX: '1', HOSTNAME: 'train-1' };

describe('the task of a process', () => {
  it.each([
    ['a step that is smaller than its allocation', step, {}, [1, 2, 'n3']],
    ['a batch script', batch, {}, [0, 1, '127.0.0.1']],
    ["salloc's shell", { ...batch, SLURM_STEP_ID: '4294967290' }, {}, [0, 1, '127.0.0.1']],
    ['a step on one node', { ...step, SLURM_STEP_NUM_NODES: '1' }, {}, [1, 2, '127.0.0.1']],
    [
      "a script that exports PyTorch's variables",
      { ...step, MASTER_ADDR: 'n3-ib', WORLD_SIZE: '16' },
      {},
      [1, 2, 'n3-ib'],
    ],
    ['mpirun inside Slurm', { ...step, ...mpi }, {}, [3, 4, 'n1']],
    ['mpirun alone', { ...mpi, OMPI_MCA_orte_hnp_uri: '1.0;tcp://10.0.0.1,172.17.0.1:4000' }, {}, [3, 4, '10.0.0.1']],
    ['torchrun inside Slurm', { ...step, ...torchrun }, {}, [5, 8, 'head']],
    ['a pod', pod, { nodes: 2, rendezvous: 'train-0.train' }, [1, 2, 'train-0.train']],
    ['a pod with variables', { ...pod, WORLD_SIZE: '3', MASTER_ADDR: 'head' }, {}, [1, 3, 'head']],
    ['flags alone', step, { nodes: 3, nodeRank: 2, rendezvous: '[fd00::1]:7000' }, [2, 3, 'fd00::1']],
  ])('under %s', (_what, environment, flags, [rank, size, host]) => {
    expect(resolveTask(environment, flags)).toMatchObject({ rank, size, host });
  });

  it('is null without a launcher, and with --standalone', () => {
    expect(resolveTask({ MASTER_ADDR: 'head' }, {})).toBe(null);
    expect(resolveTask(step, { standalone: true })).toBe(null);
  });

  it('has a port that all tasks of a step agree on, and that another step does not use', () => {
    const portOf = (changes: object): number | undefined => resolveTask({ ...step, ...changes }, {})?.port;
    expect(portOf({ SLURM_PROCID: '0' })).toBe(portOf({}));
    expect(portOf({ SLURM_STEP_ID: '1' })).not.toBe(portOf({}));
    expect(resolveTask(step, { rendezvous: 'n3:7000' })?.port).toBe(7000);
  });

  it.each([
    [pod, {}, '--nodes'],
    [mpi, {}, '--rendezvous'],
    [{ ...torchrun, RANK: '8' }, {}, 'rank 8'],
    [{ ...torchrun, RANK: 'first' }, {}, 'RANK=first'],
    [{}, { nodes: 2 }, '--node-rank'],
    [{}, { nodes: 2, nodeRank: 2 }, '--node-rank'],
  ])('is refused, not guessed, for %j and %j', (environment, flags, named) => {
    expect(() => resolveTask(environment, flags)).toThrow(usageError(named));
  });

  it.each(['tcp://head:7000', 'head:0', 'head:x', ''])('is refused with --rendezvous=%s', (text) => {
    expect(() => parseRendezvous(text)).toThrow(usageError('--rendezvous'));
  });

  it('warns of a batch script that lacks srun', () => {
    expect(idleNodesWarning(batch, resolveTask(batch, {}))).toContain('srun');
    expect(idleNodesWarning(step, resolveTask(step, {}))).toBe(null);
  });

  it("has the cores of Slurm's allocation", () => {
    expect(allocatedCores({ SLURM_CPUS_ON_NODE: '1', SLURM_CPUS_PER_TASK: '3' })).toEqual({ cores: 1, maxCores: 3 });
    expect(allocatedCores({ ...step, ...torchrun, SLURM_CPUS_PER_TASK: '1' }).cores).toBe(1);
  });
});
