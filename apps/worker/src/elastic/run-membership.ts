import type { ControlBodies } from '@circlet/protocol';
import type { StepRequests } from '@circlet/training';
import type { ControlLink } from '../control/control-link.ts';
import { AbandonedError, HeadTooLarge, ShareTooLarge, ShareUnsupported } from '../errors.ts';
import { ReadsFailed } from '../loop/failed-reads.ts';
import { initialMembership, type MembershipEffect, type MembershipEvent, step } from './state-machine.ts';

/** A worker's tasks in one generation: one fixed set of workers, like a rendezvous round of torchelastic. */
export interface GenerationWork {
  /** Connects the process group and synchronizes the training state. Resolves to the `ready` message, or to null if the generation is not to train. */
  form(): Promise<ControlBodies['ready'] | null>;
  /**
   * Trains until the end (`finished`) or the next generation (null). `readRequests` returns the requests to stop or save,
   * and `giveUp` ends the generation at once, although nothing has failed.
   */
  train(readRequests: () => StepRequests, giveUp: () => void): Promise<ControlBodies['finished'] | null>;
  /** Aborts the group's collective ops on all ranks. */
  abort(reason: string): void;
  /** Closes the process group of the idle generation. */
  close(): Promise<void>;
}

export interface MembershipDependencies {
  /** The connection to the coordinator. `onComeBack` sets what the worker reports when it reconnects. */
  readonly link: Pick<
    ControlLink,
    'send' | 'onMembership' | 'onComeBack' | 'ended' | 'stopRequested' | 'checkpointRequested'
  >;
  /** Binds sockets for the next generation and returns the `available` message, or null if the worker has ended. */
  readonly prepareAvailable: () => Promise<Omit<ControlBodies['available'], 'generation'> | null>;
  /** Returns the number of batches consumed and the skipped ones, to report after a reconnection. */
  readonly dataPosition: () => Pick<ControlBodies['comeBack'], 'batches' | 'refused'>;
  /** Creates the tasks of a generation. The signal is aborted when the generation is abandoned or the worker ends. */
  readonly begin: (
    prepare: ControlBodies['prepare'],
    signal: AbortSignal,
    onBroken: (reason: string) => void,
  ) => GenerationWork;
  /** A SIGTERM or Ctrl-C aborts this signal, with its name in the reason. */
  readonly leave: AbortSignal;
  /** Is called when this worker fails, before it exits. */
  readonly onFailure: () => void;
}

interface ActiveGeneration {
  readonly controller: AbortController;
  readonly work: GenerationWork;
  /** This promise resolves when the generation's running task ends. It never rejects. */
  runningTask: Promise<void>;
}

/**
 * Takes this worker from one generation to the next, until training has finished or the coordinator dismisses it.
 * Events go to the pure state machine `step`, and this function performs the effects that it returns. A usual cycle is:
 *
 *     event                                        effect
 *     built (the graphs are compiled)              reportAvailable
 *     prepare (from the coordinator)               form
 *     formed                                       send `ready`
 *     commit (from the coordinator)                train
 *     drained (all ranks stopped, to regroup)      closeGroup
 *     groupClosed                                  reportAvailable
 *
 * @throws Why the control connection ended, or any failure but a collective op's, which ends only the generation.
 */
export async function runMembership(dependencies: MembershipDependencies): Promise<void> {
  const { link, prepareAvailable, dataPosition, begin, leave, onFailure } = dependencies;
  let state = initialMembership();
  let current: ActiveGeneration | null = null;
  let wantsToRegroup = false;
  let wasStoppedBefore = false;
  let isExiting = false;
  let endWorker: (error?: unknown) => void = () => undefined;
  const workerEnded = new Promise<void>((resolve, reject) => {
    endWorker = (error) => (error === undefined ? resolve() : reject(error as Error));
  });

  const dispatch = (event: MembershipEvent): void => {
    const decision = step(state, event);
    state = decision.state;
    decision.effects.forEach(perform);
  };
  const perform = (effect: MembershipEffect): void => {
    switch (effect.kind) {
      case 'send':
        return link.send(effect.message, effect.body);
      case 'reportAvailable':
        return void reportAvailable(effect.generation).catch(endWorker);
      case 'form':
        return form(effect.record); // `record` is the coordinator's `prepare` message.
      case 'train':
        return startTask(train);
      case 'cancel':
        current?.controller.abort(new AbandonedError(state.generation, effect.reason));
        current?.work.abort(effect.reason);
        return void closeGroup();
      case 'closeGroup':
        return void closeGroup();
      case 'askToRegroup':
        wantsToRegroup = true;
        return;
      case 'exit':
        return endWorker();
    }
  };

  async function reportAvailable(generation: number): Promise<void> {
    if (isExiting) return;
    const status = await prepareAvailable();
    if (status !== null) link.send('available', { generation, ...status });
  }

  function form(prepare: ControlBodies['prepare']): void {
    const controller = new AbortController();
    const onBroken = (reason: string): void => dispatch({ kind: 'broken', rank: -1, reason });
    current = { controller, work: begin(prepare, controller.signal, onBroken), runningTask: Promise.resolve() };
    wantsToRegroup = false;
    wasStoppedBefore = link.stopRequested;
    startTask(async (work) => {
      const ready = await work.form();
      dispatch(ready === null ? { kind: 'drained' } : { kind: 'formed', ready });
    });
  }

  async function train(work: GenerationWork): Promise<void> {
    const finished = await work.train(
      () => ({ stop: link.stopRequested, regroup: wantsToRegroup, save: link.checkpointRequested }),
      giveUp,
    );
    dispatch(finished === null ? { kind: 'drained' } : { kind: 'finished', finished });
  }

  function giveUp(): void {
    // A restarted coordinator may not know of the stop, and would ask for the same step again and again.
    if (wasStoppedBefore) return;
    dispatch({ kind: 'broken', rank: -1, reason: 'a leaver or a stop cannot wait for the step' });
  }

  /** Starts a task of the generation. A failed collective op or an unusable share ends the generation, and any other error the worker. */
  function startTask(task: (work: GenerationWork) => Promise<void>): void {
    const generation = current as ActiveGeneration;
    const { signal } = generation.controller;
    generation.runningTask = task(generation.work).catch((error: unknown) => {
      if (error instanceof ReadsFailed) return error.fault === null ? undefined : endWorker(error.fault);
      if (signal.aborted || link.ended.aborted) return;
      const { code = '', message, peer = -1 } = error as Error & { code?: string; peer?: number };
      if (code.startsWith('CIRCLET_COLLECTIVE_')) dispatch({ kind: 'broken', rank: peer, reason: message });
      else if (error instanceof ShareTooLarge)
        dispatch({ kind: 'broken', rank: -1, reason: message, lacksMemory: true });
      else if (error instanceof HeadTooLarge)
        dispatch({ kind: 'broken', rank: -1, reason: message, shardTooLarge: true });
      else if (error instanceof ShareUnsupported)
        dispatch({ kind: 'broken', rank: -1, reason: message, needsPlannedSize: true });
      else endWorker(error);
    });
  }

  async function closeGroup(): Promise<void> {
    const generation = current as ActiveGeneration;
    await generation.runningTask;
    await generation.work.close();
    current = null;
    dispatch({ kind: 'groupClosed' });
  }

  const askToLeave = (): void => dispatch({ kind: 'leave', reason: String(leave.reason) });
  const onLinkEnded = (): void => {
    current?.controller.abort(link.ended.reason);
    current?.work.abort((link.ended.reason as Error).message);
    endWorker(link.ended.reason);
  };
  try {
    link.onMembership((message) => {
      const { kind, body } = message;
      dispatch(kind === 'prepare' ? { kind, record: body } : ({ kind, ...body } as MembershipEvent));
    });
    link.onComeBack(() => ({ generation: state.generation, ...dataPosition() }));
    link.ended.addEventListener('abort', onLinkEnded, { once: true });
    leave.addEventListener('abort', askToLeave, { once: true });
    link.ended.throwIfAborted();
    dispatch({ kind: 'built' });
    if (leave.aborted) askToLeave();
    await workerEnded;
  } catch (error) {
    if (current !== null && !link.ended.aborted) onFailure();
    throw error;
  } finally {
    isExiting = true;
    leave.removeEventListener('abort', askToLeave);
    link.ended.removeEventListener('abort', onLinkEnded);
    if (current !== null) {
      const { controller, runningTask, work } = current as ActiveGeneration;
      controller.abort(new AbandonedError(state.generation, 'this worker is exiting'));
      await runningTask;
      // A failing worker keeps its sockets until it exits, so that the coordinator learns the cause before the peers
      // report a lost rank.
      if (link.ended.aborted) await work.close();
    }
  }
}
