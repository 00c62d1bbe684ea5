import { commandLine } from '@circlet/common';
import type { RunEvent } from '@circlet/dashboard';
import { workers as formatWorkers } from '../membership/describe.ts';
import { EARLY_STOP } from './report.ts';

export const COLLAPSE_ADVICE: string =
  'Lower the learning rate (--lr), lengthen the warm-up, or start from pretrained weights (--pretrained). ' +
  'With a class-level loss on an IResNet, start as face-r100 does: ' +
  '--set=schedule.warmupSteps=200 --set=optimizer.clipNorm=5 --set=optimizer.clipHead=true --set=model.zeroInitResidual=true.';

export const NO_GRADIENT_ADVICE: string =
  "Check the loss's options, such as gamma and margin. A pair-level loss also needs a P×K sampler (data.sampler), " +
  'so that each batch has several images of a class. If the model already satisfies the margin, it has nothing to learn from this data.';

export const XLA_TURNED_OFF = 'XLA failed, so all workers continue with xla=false, which may be slower.';

export type EventDescription = Omit<RunEvent, 'id' | 'timeMs'>;
export type Fields = Readonly<Record<string, unknown>>;

/**
 * Describes an event of events.jsonl in a sentence, with its reason and advice, or returns null if it is not shown. A
 * generation is one process group, which lasts until a worker joins or leaves.
 */
export function describeEvent(event: string, fields: Fields): EventDescription | null {
  const describe = Object.hasOwn(DESCRIBERS, event) ? DESCRIBERS[event] : undefined;
  const description = describe?.(fields) ?? null;
  if (description === null) return null;
  const { kind = 'info', text, reason = '', advice = '' } = description;
  return { kind, text, reason, advice };
}

type PartialDescription = Partial<EventDescription> & Pick<EventDescription, 'text'>;

const DESCRIBERS: Readonly<Record<string, (fields: Fields) => PartialDescription | null>> = {
  note: ({ level, text }) => (level === 'warn' ? { kind: 'warning', text: asText(text) } : null),
  'wait is over': ({ text }) => ({ kind: 'good', text: asText(text) }),
  'worker joined': ({ host, pid, joined, expected }) => ({
    kind: 'good',
    text: `A worker joined from ${asText(host)} (pid ${asText(pid)}), so ${asText(joined)}${Number(joined) > Number(expected) ? '' : ` of ${asText(expected)}`} are here.`,
  }),
  'precision chosen': ({ precision, host }) => ({
    text: `The run uses ${asText(precision)} precision because of the hardware on ${asText(host)}.`,
  }),
  'memory plan chosen': ({ microBatches, activationCheckpointing, reason }) => ({
    text:
      `To fit into GPU memory, the run uses ${activationCheckpointing === true ? 'activation checkpointing and ' : ''}` +
      `${asText(microBatches)} micro-batch${microBatches === 1 ? '' : 'es'} in each step. The global batch stays the same.`,
    reason: asText(reason),
  }),
  'micro-batches reduced': ({ microBatchSize, reason }) => ({
    text: `To fit into memory, each worker computes its share in micro-batches of at most ${asText(microBatchSize)} images. The global batch stays the same, and batch norm sees fewer images at once.`,
    reason: asText(reason),
  }),
  'micro-batches fixed': ({ microBatches, microBatchSize, reason }) => ({
    kind: 'warning',
    text: `The model fails on another number of images, so the workers deal out the ${asText(microBatches)} planned micro-batches of ${asText(microBatchSize)} from now on. Any further workers, repaired ones too, stay spares until the run is resumed.`,
    reason: asText(reason),
  }),
  'gpu left out': ({ host, reason, hasTrained }) => ({
    kind: 'warning',
    text: `The run ${hasTrained === true ? 'continues' : 'starts'} without a GPU of ${asText(host)}.`,
    reason: asText(reason),
    advice: 'To require all GPUs, set --min-workers to their number.',
  }),
  'xla turned off': ({ reason }) => ({ kind: 'warning', text: XLA_TURNED_OFF, reason: asText(reason) }),
  'head sharded': ({ workers }) => ({
    text: `The head is large, so it is sharded over ${asText(workers)} workers.`,
  }),
  'head resharded': ({ workers, before, reason, isStepSaved = Number(workers) > Number(before) }) => ({
    ...(isStepSaved === true
      ? { kind: 'good', text: 'The head is re-sharded, and no step is lost.' }
      : {
          kind: 'warning',
          text: 'The head is re-sharded over the remaining workers, which resume from the last checkpoint.',
        }),
    reason:
      workers === undefined ? asText(reason) : `${asText(reason)}, and the number of workers is now ${asText(workers)}`,
  }),
  'growth postponed': ({ seconds, reason }) => ({
    kind: 'warning',
    text: `The run trains for at least ${asText(seconds)} s before it shards the head over more workers.`,
    reason: asText(reason),
  }),
  'worker came back': ({ rank, host }) => ({
    kind: 'good',
    text: `${rankName(rank)} on ${asText(host)} reconnected to this coordinator.`,
  }),
  'worker left': ({ rank, host, reason }) => ({
    text: `${rankName(rank)} on ${asText(host)} left.`,
    reason: asText(reason),
  }),
  'worker lost': ({ rank, host, reason, code }) => ({
    kind: 'failure',
    text: `${rankName(rank)}${host === undefined ? '' : ` on ${asText(host)}`} was lost.`,
    reason: asText(reason),
    advice:
      code === undefined || code === ''
        ? 'The other workers continue without it, and at most one step is repeated. If it is lost again, ' +
          'read the end of its log.'
        : `Look up ${asText(code)} in docs/reference/errors.md.`,
  }),
  'worker crashed': ({ host, pid, reason }) => ({
    kind: 'failure',
    text: `A signal ended a worker on ${asText(host)} (pid ${asText(pid)}).`,
    reason: asText(reason),
    advice: 'docs/troubleshooting.md lists the usual cause of each signal.',
  }),
  'worker refused': ({ host, reason }) => ({
    kind: 'warning',
    text: `A worker on ${asText(host)} was refused.`,
    reason: asText(reason),
    advice: 'Fix the cause, then start the worker again.',
  }),
  'worker asked to leave': ({ rank, host, reason }) => ({
    text: `${rankName(rank)} on ${asText(host)} is about to leave.`,
    reason: asText(reason),
  }),
  'worker started again': ({ slot, host, reason }) => ({
    text: `Worker ${asText(slot)} was restarted${host === undefined ? '' : ` on ${asText(host)}`}.`,
    reason: asText(reason),
  }),
  'worker awaits its task': ({ slot, host, reason }) => ({
    kind: 'warning',
    text: `Worker ${asText(slot)} cannot be restarted, because its task on ${asText(host)} is lost.`,
    reason: asText(reason),
    advice: 'The worker returns if the launcher starts that task again. Otherwise stop the run and resume it.',
  }),
  'worker kept as spare': ({ host, reason }) => ({
    text: `A worker on ${asText(host)} is waiting as a spare, to replace one that is lost.`,
    reason: asText(reason),
  }),
  'waiting for workers': ({ alive, required, seconds }) => ({
    kind: 'warning',
    text: `The run is waiting for workers${seconds === undefined ? '' : ` for at most ${asText(seconds)} s`}.`,
    reason: required === undefined ? '' : `${asText(alive)} of at least ${asText(required)} are here`,
    advice: 'Start more workers. After the timeout, the run ends.',
  }),
  'set aside': ({ place, seconds, reason }) => ({
    kind: 'warning',
    text: `The coordinator quarantined ${asText(place)} for ${asText(seconds)} s.`,
    reason: asText(reason),
    advice: `Run the doctor on that host: ${commandLine('doctor')}.`,
  }),
  'generation abandoned': ({ generation, reason }) => ({
    kind: 'warning',
    text: `Generation ${asText(generation)} was abandoned in the middle of a step.`,
    reason: asText(reason),
  }),
  'generation drained': ({ generation, reason }) => ({
    text: `Generation ${asText(generation)} ends after this step; nothing is lost.`,
    reason: asText(reason),
  }),
  'generation committed': ({ generation, workers, step, isHealed, onlySaves }) => ({
    kind: 'good',
    text:
      onlySaves === true
        ? `Generation ${asText(generation)} saves step ${asText(step)}, and then the job ends.`
        : `${isHealed === true ? 'The run has recovered. Training' : 'Training'} continues${typeof step === 'number' ? ` from step ${step}` : ''} as generation ${asText(generation)}${withWorkers(workers)}.`,
  }),
  'coordinator took over': ({ generation }) => ({
    kind: 'warning',
    text: `A new coordinator took over generation ${asText(generation)}, whose workers had kept training.`,
    reason: 'the previous coordinator was killed or its host was lost',
  }),
  'training started': () => ({ kind: 'good', text: 'Training started.' }),
  'checkpoint saved': ({ step }) => ({ kind: 'good', text: `A checkpoint was saved after step ${asText(step)}.` }),
  'checkpoint failed': ({ step, reason }) => ({
    kind: 'failure',
    text: `The checkpoint after step ${asText(step)} could not be saved.`,
    reason: asText(reason),
    advice: 'Training continues. Remove the cause before the next checkpoint.',
  }),
  'checkpoint left out': ({ step, reason }) => ({
    kind: 'warning',
    text: `The checkpoint after step ${asText(step)} was skipped.`,
    reason: asText(reason),
    advice: 'Save less often (checkpoints.everySteps) or to a faster disk.',
  }),
  'batch refused': ({ step }) => ({
    kind: 'warning',
    text: `Step ${asText(step)} was skipped, because its loss or gradient was not finite.`,
    advice:
      "refused.jsonl lists the batch's images. If this keeps happening, lower the learning rate or clip the gradient.",
  }),
  'no gradient': ({ reason }) => ({
    kind: 'failure',
    text: 'The model learns nothing, because no step has had a gradient.',
    reason: asText(reason),
    advice: NO_GRADIENT_ADVICE,
  }),
  'gradient appeared': ({ step, reason }) => ({
    kind: 'good',
    text: `Step ${asText(step)} has a gradient.`,
    reason: asText(reason),
  }),
  'embeddings collapsed': ({ step, reason }) => ({
    kind: 'failure',
    text: `The embeddings have collapsed at step ${asText(step)}: the model no longer tells classes apart.`,
    reason: asText(reason),
    advice: COLLAPSE_ADVICE,
  }),
  'embeddings recovered': ({ step, reason }) => ({
    kind: 'good',
    text: `The embeddings have recovered at step ${asText(step)}.`,
    reason: asText(reason),
  }),
  'replicas differed': ({ step, outcome, ranks }) => ({
    kind: 'warning',
    text: `The workers' weights diverged before step ${asText(step)}${ranksInParentheses(ranks)}.`,
    reason: REPLICA_OUTCOMES[asText(outcome)] ?? asText(outcome),
    advice: 'Memory or a CPU or GPU may be failing on that host. Run circlet doctor there.',
  }),
  compiling: ({ rank }) => ({ text: `${rankName(rank)} is compiling a graph, which can take minutes on a GPU.` }),
  hang: ({ text }) => ({
    kind: 'failure',
    text: 'Training hangs.',
    reason: asText(text),
    advice: 'Check the host of the rank that blocks the others. If you kill that worker, the others continue.',
  }),
  'hang is over': ({ seconds }) => ({
    kind: 'good',
    text: `Training continues${typeof seconds === 'number' ? ` after a hang of ${seconds.toFixed(0)} s` : ''}.`,
  }),
  straggler: ({ rank, text }) => ({
    kind: 'warning',
    text: `Rank ${asText(rank)} is a straggler: the other workers wait for it.`,
    reason: asText(text),
    advice: 'docs/troubleshooting.md lists a fix for each cause. If you drain that worker, the others run faster.',
  }),
  'straggler is over': ({ rank }) => ({ kind: 'good', text: `Rank ${asText(rank)} is no longer a straggler.` }),
  stranger: ({ text }) => ({
    kind: 'warning',
    text: asText(text),
    advice: 'The peer was rejected. docs/scale/security.md explains the reasons.',
  }),
  'asked on the page': ({ what, rank }) => ({
    text: `A dashboard user requested: ${asText(what)}${rank === undefined || what !== 'drain' ? '' : ` rank ${asText(rank)}`}.`,
  }),
  'stopping after this step': ({ reason }) => ({
    text: 'The run stops after this step and saves a checkpoint.',
    reason: asText(reason),
  }),
  ended: ({ complete, steps, stoppedEarly }) => ({
    kind: 'good',
    text: `The run has ended after ${asText(steps)} steps${complete === false ? ', before its last step' : ''}.${stoppedEarly === true ? ` ${EARLY_STOP}` : ''}`,
  }),
  failed: ({ message }) => ({
    kind: 'failure',
    text: 'The run has failed.',
    reason: asText(message),
    advice: 'Fix the cause, then resume from the last checkpoint with --resume.',
  }),
};

const REPLICA_OUTCOMES: Readonly<Record<string, string>> = {
  healed: "they were replaced with the majority's",
  'set aside': 'the worker is quarantined',
  undecided: 'no majority agrees',
};

function rankName(rank: unknown): string {
  return typeof rank === 'number' && rank >= 0 ? `Rank ${rank}` : 'A worker';
}

function withWorkers(count: unknown): string {
  return typeof count === 'number' ? ` with ${formatWorkers(count)}` : '';
}

function asText(value: unknown): string {
  return typeof value === 'string' || typeof value === 'number' ? String(value) : '';
}

function ranksInParentheses(ranks: unknown): string {
  return Array.isArray(ranks) && ranks.length > 0 ? ` (rank ${ranks.join(', ')})` : '';
}
