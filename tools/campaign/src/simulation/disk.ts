import {
  type CheckpointContent,
  type CheckpointDraft,
  CheckpointMissingError,
  checkpointName,
  type CheckpointState,
  CheckpointWriteError,
  type LocalCheckpoint,
  type RunFolder,
  type scanCheckpoint,
  type TensorSources,
} from '@circlet/checkpoint';
import { BACKBONE, NUM_CLASSES, NUM_HEAD_VALUES } from './head.ts';
import type { SimulatedProcess } from './process.ts';
import { INERT } from './worker-code.ts';

export interface SavedCheckpoint {
  readonly path: string;
  readonly state: CheckpointState;
  readonly tensors: ReadonlyMap<string, Float32Array>;
}

/** A checkpoint that is being written, or has been. */
export interface Draft {
  readonly writer: SimulatedProcess;
  readonly step: number;
  readonly beganMs: number;
  /** A draft is `whole` once it needs only its writer. */
  stage: 'fetching' | 'whole' | 'saved' | 'lost';
}

export interface DiskObserver {
  began(draft: Draft): void;
  /** Is called before a draft's stage becomes `lost`, because it was cancelled or another writer has removed it. */
  lost(draft: Draft): void;
  saved(draft: Draft, checkpoint: SavedCheckpoint): void;
  pruned(checkpoint: SavedCheckpoint): void;
}

export interface DiskSpeed {
  /** The time in which all values of a checkpoint are written or read. */
  readonly valuesMs: number;
  /** The time in which a checkpoint is then flushed and verified. */
  readonly flushMs: number;
}

/** The simulated shared disk with the run folders. A checkpoint appears only when it is complete. */
export class Disk {
  readonly #files = new Map<string, SavedCheckpoint>();
  readonly #speed: DiskSpeed;
  readonly #observe: DiskObserver;
  /** A folder has one writer, so only its latest draft can be published. */
  readonly #drafts = new Map<string, Draft>();

  constructor(speed: DiskSpeed, observe: DiskObserver) {
    this.#speed = speed;
    this.#observe = observe;
  }

  /** Lists a folder's checkpoints in the order of their steps. */
  list(folder: string): SavedCheckpoint[] {
    const inside = [...this.#files.values()].filter(({ path }) => path.startsWith(`${folder}/`));
    return inside.sort((a, b) => a.state.step - b.state.step);
  }

  /** Returns what a process gets instead of the exports of `@circlet/checkpoint` that reach a disk. */
  standInsFor(process: SimulatedProcess, resumePath: () => string): object {
    const scan: typeof scanCheckpoint = async (path, _expected, onTensor) => {
      const { state, tensors } = this.#read(path);
      await process.sleep(this.#speed.valuesMs);
      for (const [name, values] of tensors) {
        const shape = name === BACKBONE ? [1] : [values.length, 1];
        await onTensor({ name, shape, pieces: [values], recycle: INERT } as never);
      }
      return state;
    };
    return {
      runFolderClient: (path: string) => this.#runFolder(path, resumePath()),
      draftCheckpoint: (folder: string, step: number) => Promise.resolve(this.#draft(process, folder, step)),
      scanCheckpoint: scan,
      readCheckpointState: (path: string) => Promise.resolve(this.#read(path).state),
      writeSafetensors: (_path: string, tensors: TensorSources) => this.#write(process, tensors),
    };
  }

  #read(path: string): SavedCheckpoint {
    const found = this.#files.get(path);
    if (found === undefined) throw new CheckpointMissingError(path);
    return found;
  }

  async #write(
    process: SimulatedProcess,
    sources: TensorSources,
    onValues: (count: number) => void = () => undefined,
  ): Promise<SavedCheckpoint['tensors']> {
    const tensors = new Map<string, Float32Array>();
    for (const [name, source] of sources) {
      const values: number[] = [];
      for await (const piece of source.values as AsyncIterable<Float32Array>) {
        values.push(...piece);
        onValues(piece.length);
        // A checkpoint's two files are written at the same time. Without a head, the backbone has all the bytes.
        const share = name === BACKBONE ? Number(sources.size === 1) : piece.length / NUM_CLASSES;
        await process.sleep(share * this.#speed.valuesMs);
      }
      tensors.set(name, Float32Array.from(values));
    }
    return tensors;
  }

  #lose(draft: Draft | undefined): void {
    if (draft === undefined || draft.stage === 'saved' || draft.stage === 'lost') return;
    this.#observe.lost(draft);
    draft.stage = 'lost';
  }

  #draft(writer: SimulatedProcess, folder: string, step: number): Pick<CheckpointDraft, 'complete' | 'discard'> {
    const name = checkpointName(step);
    const draft: Draft = { writer, step, beganMs: writer.nowMs, stage: 'fetching' };
    const path = `${folder}/${name}`;
    this.#lose(this.#drafts.get(folder));
    this.#drafts.set(folder, draft);
    this.#observe.began(draft);
    const publish = async ({ model, optimizer, ...state }: CheckpointContent, signal?: AbortSignal): Promise<void> => {
      let numMissing = optimizer.size === 0 ? 1 : NUM_HEAD_VALUES + 1;
      const onValues = (count: number): void => {
        numMissing -= count;
        if (numMissing === 0 && draft.stage === 'fetching') draft.stage = 'whole';
      };
      const files = await Promise.all([model, optimizer].map((file) => this.#write(writer, file, onValues)));
      const tensors = new Map(files.flatMap((file) => [...file]));
      await writer.sleep(this.#speed.flushMs, signal);
      if (draft.stage === 'lost') throw new Error('another writer has removed the draft');
      const checkpoint = { path, state: JSON.parse(JSON.stringify(state)) as CheckpointState, tensors };
      draft.stage = 'saved';
      this.#files.set(path, checkpoint);
      this.#observe.saved(draft, checkpoint);
    };
    return {
      discard: () => Promise.resolve(this.#lose(draft)),
      complete: (content, signal) =>
        publish(content, signal).then(
          () => ({ name, step, path }),
          (error: unknown) => {
            this.#lose(draft);
            throw new CheckpointWriteError(path, error);
          },
        ),
    };
  }

  #runFolder(path: string, resumePath: string): RunFolder {
    const directory = `${path}/checkpoints`;
    const find = async (step: number): Promise<SavedCheckpoint> => {
      const [own, resumed] = [directory, resumePath].map((folder) => `${folder}/${checkpointName(step)}`);
      return await Promise.resolve(this.#files.get(own as string) ?? this.#read(resumed as string));
    };
    const open = ({ path: found }: SavedCheckpoint): LocalCheckpoint => ({ path: found, [Symbol.asyncDispose]: INERT });
    const folder: Partial<RunFolder> = {
      path,
      claim: () => Promise.resolve(INERT),
      beginCheckpoint: () => Promise.resolve({ directory, finish: (written) => written, discard: INERT }),
      saveFile: (name, write) => write(`${path}/${name}`).then(() => `${path}/${name}`),
      checkpointSteps: () => Promise.resolve(this.list(directory).map(({ state }) => state.step)),
      checkpointState: (step) => find(step).then(({ state }) => state),
      openCheckpoint: (step) => find(step).then(open),
      checkpointToResume: () => {
        this.#lose(this.#drafts.get(directory));
        const newest = this.list(directory).at(-1) ?? this.list(resumePath).at(-1);
        return Promise.resolve(newest === undefined ? null : open(newest));
      },
      adoptCheckpoints: async (steps) => {
        for (const step of steps) {
          const copy = `${directory}/${checkpointName(step)}`;
          this.#files.set(copy, { ...(await find(step)), path: copy });
        }
      },
      prune: ({ keepLast, isKept }) => {
        for (const old of this.list(directory).slice(0, -keepLast)) {
          if (isKept?.(old.state.step) === true) continue;
          this.#files.delete(old.path);
          this.#observe.pruned(old);
        }
        return Promise.resolve();
      },
    };
    return folder as RunFolder;
  }
}
