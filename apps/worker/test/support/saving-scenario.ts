import { EventEmitter, once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { onTestFinished, vi } from 'vitest';
import { PATIENCE_MS } from '../../src/checkpoint/background-saves.ts';
import { dueStep } from '../../src/checkpoint/owed-checkpoints.ts';
import type { SaveAction } from '../../src/loop/decide-saving.ts';
import { decodeProgress, encodeProgress, initialProgress, type Progress } from '../../src/loop/progress.ts';
import type { Saving } from '../../src/loop/validate-and-save.ts';
import { ValidationStopped } from '../../src/loop/validation.ts';
import { idleSaves } from './idle-saves.ts';
import { savingWithoutFiles } from './saving.ts';

/**
 * Runs a scenario file: blocks of commands, a line `----` and what follows from them, with blank lines between. Lines that
 * start with # are comments. The text is input and expectation in one: `vitest -u` rewrites it, and the diff is reviewed.
 */
export async function runScenario(text: string): Promise<string> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  let run = new ScenarioRun([]);
  const blocks: string[] = [];
  for (const block of text.trim().split(/\n\n+/)) {
    const [input = ''] = block.split('\n----');
    for (const line of input.split('\n').filter((line) => !line.startsWith('#'))) {
      const [command = '', ...words] = line.split(' ');
      if (command === 'run') run = run.next(words);
      else run.play(command, words);
      // A wait looks for the coordinator's messages every 200 ms.
      await nextTurn();
      await vi.advanceTimersByTimeAsync(command === 'wait' ? Number(words[0]) : 200);
    }
    blocks.push([input, '----', ...run.events.splice(0), run.describe()].join('\n'));
  }
  return `${blocks.join('\n\n')}\n`;
}

/**
 * Plays rank 0's work between steps, with its real decisions and bookkeeping, and a disk that does as it is told.
 *
 *     run sharded every=2    begins a run. `steps`, `keep` and `validate` give its length and other intervals,
 *                            and `takes` the seconds of an earlier checkpoint.
 *     start [tight]          begins a generation, whose first step may not fit into memory if it is `tight`
 *     step 4 [stop]          has applied that step, with the commit flags stop, save or regroup
 *     score 0.5              ends the validation, which `leaver` and `stop` interrupt
 *     leaver, stop           arrive from the coordinator
 *     rows 0.4               have arrived, as a fraction. The checkpoint then is `on-disk`, is `saved`, or `fails`.
 *     breaks                 fails it for lack of rows
 *     hand-over              moves the rows, which drops a checkpoint that lacks some
 *     former [saved|gone]    makes the latest checkpoint that of a former rank 0, which is writing it or has ended
 *     resume                 restores the latest checkpoint in a new job
 *     wait 1000              lets that many ms pass
 */
class ScenarioRun {
  readonly events: string[] = [];
  readonly #settings: readonly string[];
  readonly #trainer = { step: 0 };
  readonly #progress = initialProgress();
  #folder = { isBusy: false, savedStep: 0, saveSeconds: 0 };
  #saves = this.#newSaves();
  #saving: Saving | undefined;
  #ending = new AbortController();
  #heard = new Set<string>();
  #world = new EventEmitter();
  #disk = new EventEmitter();
  #stored: [step: number, progress: ReturnType<typeof encodeProgress>] = [0, null];
  #outcome = 'training';

  constructor(settings: readonly string[]) {
    this.#settings = settings;
  }

  next(settings: readonly string[]): ScenarioRun {
    this.#ending.abort();
    const run = new ScenarioRun(settings);
    run.play('start', []);
    return run;
  }

  play(command: string, words: readonly string[]): void {
    const [first = ''] = words;
    switch (command) {
      case 'start':
        return this.#start(first === 'tight');
      case 'step': {
        if (this.#outcome !== 'training')
          throw new Error(`step ${first} cannot follow while the ranks are ${this.#outcome}`);
        const save = words.includes('save') || this.#saving!.asksToSave();
        this.#trainer.step = Number(first);
        return this.#follow({ stop: words.includes('stop'), save, regroup: words.includes('regroup') });
      }
      case 'leaver':
      case 'stop':
        this.#heard.add(command);
        return void this.#world.emit('score', null);
      case 'score':
        return void this.#world.emit('score', Number(first));
      case 'rows':
        return void this.#disk.emit('rows', Number(first));
      case 'on-disk':
      case 'saved':
      case 'fails':
        this.#disk.emit('rows', 1);
        return void this.#disk.emit(command === 'on-disk' ? command : 'ended', command);
      case 'breaks':
        this.#saves.gathering!.failure = new Error('no rows');
        return this.play('fails', []);
      case 'hand-over':
        return this.#saves.drop();
      case 'former':
        if (first === '') this.#saves = this.#newSaves();
        this.#folder = {
          isBusy: first === '',
          savedStep: first === 'saved' ? this.#stored[0] : 0,
          saveSeconds: this.#number('takes', 0),
        };
        return;
      case 'resume':
        this.#trainer.step = this.#stored[0];
        Object.assign(this.#progress, decodeProgress(this.#stored[1], this.#stored[0]));
        this.#heard.clear();
        this.#saves = this.#newSaves();
        return this.#start(false);
      default:
        if (command !== 'wait') throw new Error(`unknown command ${command}`);
    }
  }

  describe(): string {
    const { best, owedCheckpoint, isValidationOwed, sparedSteps } = this.#progress;
    const backlog = dueStep(this.#progress, this.#trainer.step, this.#settings.includes('sharded'));
    const notes = [
      best && `best ${best.step}`,
      owedCheckpoint && `owes ${owedCheckpoint} checkpoint`,
      isValidationOwed && 'owes validation',
      sparedSteps.length > 0 && `spares ${sparedSteps.join()}`,
      this.#outcome === 'drained' && `due step ${backlog}`,
    ];
    return [`${this.#outcome} after step ${this.#trainer.step}`, ...notes.filter(Boolean)].join(', ');
  }

  #number(name: string, otherwise: number): number {
    return Number(this.#settings.find((word) => word.startsWith(`${name}=`))?.split('=')[1] ?? otherwise);
  }

  #newSaves(): ReturnType<typeof idleSaves> {
    return idleSaves({
      nowMs: () => performance.now(),
      patienceMs: PATIENCE_MS,
      folder: () => this.#folder,
      onMissed: (step, hasFailed) => this.events.push(`${hasFailed ? 'failed' : 'left out'} ${step}`),
    });
  }

  #start(mayLackMemory: boolean): void {
    const [trainer, progress, interval] = [this.#trainer, this.#progress, this.#number('validate', 100)];
    this.#ending.abort();
    this.#ending = new AbortController();
    if (this.#outcome === 'drained') this.#heard.delete('leaver');
    const parts = {
      trainer,
      progress,
      mayLackMemory,
      saves: this.#saves,
      ended: this.#ending.signal,
      runFolder: { adoptCheckpoints: (steps: number[]) => this.events.push(`adopt ${steps.join()}`) },
      validation: {
        isDue: (step: number) => progress.isValidationOwed || step % interval === 0,
        run: () => this.#validate(),
      },
      isStopped: () => this.#heard.has('stop'),
      hasLeaver: () => this.#heard.has('leaver'),
    };
    const schedule = {
      totalSteps: this.#number('steps', 99),
      savesEvery: this.#number('every', 100),
      keepEvery: this.#number('keep', 0),
      keepsBest: !this.#settings.includes('keeps-no-best'),
    };
    this.#saving = savingWithoutFiles(parts as never, schedule, (action, next) => this.#begin(action, next));
    this.#follow('start');
  }

  #follow(occasion: Parameters<Saving['run']>[0]): void {
    const { signal } = this.#ending;
    this.#outcome = 'waiting';
    this.#saving!.run(occasion).then(
      (exit) => (this.#outcome = exit ?? 'training'),
      (error: Error) => signal.aborted || (this.#outcome = `failed (${error.message})`),
    );
  }

  async #validate(): Promise<void> {
    const [{ step }, progress] = [this.#trainer, this.#progress];
    this.events.push(`validate ${step}`);
    const [score] = (await once(this.#world, 'score')) as [number | null];
    if (score === null) throw new ValidationStopped();
    progress.isValidationOwed = false;
    if (score > (progress.best?.score ?? 0))
      Object.assign(progress, { best: { step, score }, validationsSinceBest: 0 });
    else progress.validationsSinceBest++;
  }

  #begin(action: SaveAction, progress: Progress): void {
    const { step } = this.#trainer;
    this.events.push(`${action} ${step}`);
    this.#stored = [step, encodeProgress(progress, step)];
    const disk = (this.#disk = new EventEmitter());
    const end = (): void => {
      rows.hasEnded = true;
      disk.emit('fetched');
    };
    const rows = { fraction: 0, hasEnded: false, failure: null, ended: once(disk, 'fetched'), end };
    disk.on('rows', (fraction: number) => (rows.fraction = fraction) === 1 && end());
    const uploaded = once(disk, 'ended').then(([how]) => (how === 'saved' ? {} : Promise.reject(new Error('no room'))));
    const write = {
      step,
      isLast: action !== 'save',
      onDisk: once(disk, 'on-disk'),
      uploaded,
      cancel: () => disk.emit('ended'),
    };
    this.#saves.begin((this.#settings.includes('sharded') ? rows : null) as never, write as never);
  }
}
