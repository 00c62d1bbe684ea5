#!/bin/bash
# Trains one run on all nodes of a Slurm job. The arguments are those of `circlet launch`, and must include --run-dir:
#
#     sbatch --nodes=4 train.sbatch --recipe=face-r100 --data=/data/faces --run-dir=runs/face
#
#SBATCH --job-name=circlet
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --gpus-per-node=8
#SBATCH --exclusive
#SBATCH --time=24:00:00
#SBATCH --signal=TERM@120
#SBATCH --requeue
#SBATCH --open-mode=append

# srun passes the secret on in the environment, so the nodes need no shared folder.
CIRCLET_SECRET=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
export CIRCLET_SECRET

for attempt in 1 2 3; do
  srun circlet launch "$@"
  status=$?
  case $status in
    # The run is finished, or its command is wrong.
    0 | 2) exit $status ;;
    # The run has saved a checkpoint before the time limit. scancel ends this script too, so it never comes here.
    75) exec scontrol requeue "$SLURM_JOB_ID" ;;
    *) echo "Attempt $attempt ended with exit code $status." >&2 ;;
  esac
done
exit "$status"
