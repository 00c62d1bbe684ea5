// Gathers the facts for `decideSaving`, and carries out its actions. Only rank 0 knows how its checkpoints are doing, so
// it decides and broadcasts.
import { unlessAborted } from '@circlet/common/internal/waiting';
import { broadcastJson } from '@circlet/training';
import { beginCheckpoint, type CheckpointDependencies, checkpointSchedule } from '../checkpoint/checkpoints.ts';
import { isAsRestored, withBegun, withLost } from '../checkpoint/owed-checkpoints.ts';
import type { ReplicaCheck } from '../elastic/replica-check.ts';
import { isSetOnAnyRank } from './broadcast-scalar.ts';
import { decideSaving, hasNothingToDecide } from './decide-saving.ts';
import type { LoopExit, SaveAction, SavingAction, SharedFacts, WriterFacts } from './decide-saving.ts';
import type { StepVerdict } from './decide-step.ts';
import type { Phases } from './phases.ts';
import { hasStalled, isBestAt, type Validation, ValidationStopped } from './validation.ts';

/** The work between the steps of one generation. All ranks call it together, and get null if they train on. */
export interface Saving {
  /** @throws CheckpointWriteError on rank 0, if the checkpoint of a stop fails */
  run(occasion: Occasion): Promise<LoopExit | null>;
  /** Tells whether this rank's commit flags ask for a checkpoint. Clocks differ, so only those of rank 0 do. */
  asksToSave(): boolean;
  /** Waits until no checkpoint is being written. */
  finish(): Promise<void>;
}

/** A generation is about to `start`, a rank cannot read its images, or a step has ended with this verdict. */
type Occasion = 'start' | 'failed reads' | Omit<StepVerdict, 'action'>;

export interface SavingDependencies extends CheckpointDependencies {
  readonly phases: Phases;
  readonly validation: Validation;
  readonly replicas: ReplicaCheck;
  /** Whether a rank may be killed for lack of memory in its first step, so that the weights are saved before it. */
  readonly mayLackMemory: boolean;
  /** These two tell what this rank has heard from the coordinator. */
  readonly isStopped: () => boolean;
  readonly hasLeaver: () => boolean;
}

const DEFAULT_EVERY_MINUTES = 5;
/** A checkpoint's cost follows the model's size, and so does the least time between two. ResNet50 gets about a minute. */
const MIN_MS_PER_MILLION_PARAMETERS = 2_500;

export function generationSaving(dependencies: SavingDependencies): Saving {
  const { trainer, recipe, data, progress, group, ended, runFolder, saves } = dependencies;
  const { phases, validation, replicas, mayLackMemory, isStopped, hasLeaver } = dependencies;
  const { isDue, isPermanent } = checkpointSchedule(recipe.checkpoints, data.sampler.stepsPerEpoch, progress);
  const bySizeMs = Math.min(
    60_000 * DEFAULT_EVERY_MINUTES,
    (MIN_MS_PER_MILLION_PARAMETERS * trainer.numParameters) / 1e6,
  );
  // Only the ends of epochs are passed over. An interval that the user has set is kept.
  const minAgeMs = recipe.checkpoints.everySteps > 0 ? 0 : bySizeMs;
  let newcomer: SharedFacts['newcomer'] = 'new';

  function sharedFacts(occasion: Occasion): SharedFacts {
    const { step } = trainer;
    const flags = typeof occasion === 'string' ? null : occasion;
    return {
      isValidationDue: validation.isDue(step) && progress.validatedStep < step,
      isDone: step === data.totalSteps || hasStalled(recipe.validation, progress),
      hasCheckpoint: progress.checkpointedStep === step,
      isCheckpointDue: isDue(step),
      isCheckpointRequired: flags?.save === true || isPermanent(step) || isBestAt(recipe.validation, progress, step),
      isCheckpointOwed: progress.owedCheckpoint !== null,
      mayLackMemory: mayLackMemory && occasion === 'start',
      cannotRead: occasion === 'failed reads',
      hasAgreedToStop: flags?.stop === true,
      newcomer: flags?.regroup === true ? newcomer : null,
    };
  }

  /** Rank 0 decides, and itself carries out the actions that need no other rank. */
  async function decide(facts: SharedFacts, known: Omit<WriterFacts, 'stage'>): Promise<SavingAction> {
    const beginMs = performance.now();
    for (;;) {
      const action = decideSaving(facts, {
        ...known,
        ...saves.factsOf(progress.begunCheckpoint?.step, performance.now() - beginMs),
        isRecent: saves.ageMs < minAgeMs,
        hasHeardStop: known.hasHeardStop || isStopped(),
        hasLeaver: known.hasLeaver || hasLeaver(),
      });
      if (action === 'skip') saves.skip(trainer.step);
      if (action === 'drop') saves.dropForStop();
      else if (action !== 'wait') return action;
      await unlessAborted(saves.nextChange(), ended);
    }
  }

  /** Returns the same action on all ranks. */
  async function agree(facts: SharedFacts, hasJustBegun: boolean): Promise<SavingAction> {
    // A notice may have reached only some ranks, and have interrupted their validation.
    const hasHeardStop = await isSetOnAnyRank(group, 'stop', isStopped());
    const known = { hasJustBegun, hasHeardStop, hasLeaver: await isSetOnAnyRank(group, 'leaver', hasLeaver()) };
    return await phases.run('checkpoint', trainer.step - 1, async () =>
      broadcastJson(group, 0, group.rank === 0 ? await decide(facts, known) : null, 'checkpoint'),
    );
  }

  // `step` counts the applied steps, so the phases belong to the step numbered `step - 1`.
  async function validate(step: number): Promise<void> {
    try {
      await phases.run('validation', step - 1, () => validation.run());
    } catch (error) {
      // The next decision sees the stop or the leaver too.
      if (error instanceof ValidationStopped) return;
      throw error;
    }
    progress.validatedStep = step;
    // A checkpoint of this step lacks the validation, so it is written again if that has made it the best or the last one.
    if (isBestAt(recipe.validation, progress, step) || hasStalled(recipe.validation, progress))
      progress.checkpointedStep = null;
  }

  async function save(step: number, action: SaveAction): Promise<void> {
    // It stays owed if the group breaks before the snapshot is taken.
    progress.owedCheckpoint ??= 'ordinary';
    // The replicas are compared first, so that diverged weights are never saved.
    await phases.run('replica audit', step - 1, () => replicas.settle());
    const next = withBegun(progress, step, isPermanent(step));
    await phases.run('checkpoint', step - 1, () => beginCheckpoint({ ...dependencies, progress: next }, action));
    Object.assign(progress, next);
  }

  /** A stopped run needs its checkpoint in its own folder, whereas a complete one goes on to save its model. */
  async function confirmStop(step: number): Promise<void> {
    const { failure } = saves.factsOf(step);
    if (isAsRestored(progress, step)) await runFolder.adoptCheckpoints([step], ended);
    else if (failure) throw failure;
  }

  return {
    async run(occasion) {
      const { step } = trainer;
      // Before its first step, a run has nothing to validate or save.
      if (step === 0 && typeof occasion === 'string') return null;
      if (!validation.isDue(step)) progress.validatedStep = step;
      if (typeof occasion !== 'string' && hasNothingToDecide(sharedFacts(occasion))) return null;
      let hasJustBegun = false;
      for (;;) {
        const facts = sharedFacts(occasion);
        const action = await agree(facts, hasJustBegun);
        if (action === 'stopped' && group.rank === 0) await confirmStop(step);
        if (action === 'stopped' || action === 'complete' || action === 'drained') return action;
        if (action === 'give way') {
          progress.owedCheckpoint ??= 'ordinary';
          return 'drained';
        }
        if (action === 'train' || action === 'skip') {
          if (facts.newcomer !== null) newcomer = 'waited';
          return null;
        }
        if (action === 'owe') Object.assign(progress, withLost(progress, step, recipe.validation.bestCheckpoint));
        else if (action === 'validate') await validate(step);
        else {
          await save(step, action as SaveAction);
          hasJustBegun = true;
        }
      }
    },
    asksToSave() {
      const { everyMinutes = DEFAULT_EVERY_MINUTES } = recipe.checkpoints;
      const { stage, isBackingOff, isLost } = saves.factsOf(progress.begunCheckpoint?.step);
      const isOverdue = everyMinutes > 0 && saves.ageMs >= 60_000 * everyMinutes;
      return group.rank === 0 && stage === 'idle' && !isBackingOff && (isLost || isOverdue);
    },
    async finish() {
      while (group.rank === 0 && saves.stage !== 'idle') await unlessAborted(saves.nextChange(), ended);
    },
  };
}
