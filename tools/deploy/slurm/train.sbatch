#!/bin/bash
# Trains one run on all nodes of a Slurm job. The arguments are those of `circlet launch`, or `train` and its arguments.
# They must include --run-dir:
#
#     sbatch --nodes=4 train.sbatch --recipe=face-r100 --data=/data/faces --validate-on=/data/lfw.bin \
#       --batch-size=4096 --lr=0.4 --set=schedule.warmupEpochs=2 --run-dir=runs/face
#     sbatch --nodes=2 train.sbatch train photos --run-dir=runs/photos
#
#SBATCH --job-name=circlet
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --gpus-per-node=8
#SBATCH --exclusive
#SBATCH --time=24:00:00
#SBATCH --signal=TERM@120
#SBATCH --requeue
#SBATCH --no-kill
#SBATCH --open-mode=append

[[ $1 == train || $1 == launch ]] || set -- launch "$@"
job=${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID}${SLURM_ARRAY_TASK_ID:+_$SLURM_ARRAY_TASK_ID}
nodes=$SLURM_JOB_NUM_NODES

# With --no-kill, a job that has lost this script's node would idle until its time limit. The other nodes requeue it.
watch='while sleep 30; do found=$(squeue -h -j "$0" -w "$1") && [ -z "$found" ] && exec scontrol requeue "$0"; done'
if ((nodes > 1)); then
  env -u SLURM_GPUS_PER_NODE srun --no-kill --overlap --ntasks="$nodes" --ntasks-per-node=1 --gres=none --mem=0 \
    sh -c "$watch" "$job" "$SLURMD_NODENAME" &>/dev/null &
fi

# srun passes the secret on in the environment, so the nodes need no shared folder.
CIRCLET_SECRET=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
export CIRCLET_SECRET
# A task that was killed earlier hides exit code 0 from srun. With one id, `circlet stop` ends the next attempt too.
export CIRCLET_JOB_ID=slurm-$job-$(date +%s)

for attempt in 1 2 3; do
  # The other tasks keep training when one is lost, whatever the site's defaults are.
  srun --no-kill --overlap --kill-on-bad-exit=0 --wait=0 circlet "$@"
  status=$?
  # The run is finished, or its command is wrong. scancel ends this script too, so it never comes here.
  ((status == 0 || status == 2)) && exit $status
  read -r time_left nodes_left < <(squeue -h -j "$job" -o '%L %D')
  # 75 means that the run was preempted, or has lost the coordinator's node. A task that was killed earlier hides it.
  # A coordinator that keeps failing looks the same, so after 100 requeues only the time limit leads to another.
  if [[ $status == 75 && ${SLURM_RESTART_COUNT:-0} -lt 100 && (${nodes_left:=$nodes} == "$nodes" || $attempt == 3) ]] ||
    [[ $status -ge 75 && $time_left == [0-2]:?? ]]; then
    exec scontrol requeue "$job"
  fi
  echo "Attempt $attempt ended with exit code $status." >&2
  if [[ ${nodes_left:=$nodes} != "$nodes" ]]; then
    nodes=$nodes_left
    export SLURM_JOB_NUM_NODES=$nodes SLURM_NNODES=$nodes
    unset SLURM_NTASKS SLURM_NPROCS
  fi
  ((attempt < 3)) && sleep 10
done
exit "$status"
