import { rm } from 'node:fs/promises';
import { basename, posix } from 'node:path';
import { formatBytes } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { isShardIndex, readShardIndex } from '@circlet/common/shard-index';
import { inWritableCache } from '@circlet/common/internal/folders';
import { monotonicMs } from '@circlet/common/internal/clocks';
import { checksumOf, ModelCache } from './cache.ts';
import {
  HubCacheError,
  HubChecksumError,
  HubNotFoundError,
  HubOfflineError,
  HubUnavailableError,
  RequestFailure,
} from './errors.ts';
import { downloadRest, type FileMetadata, requestMetadata, withRetries } from './http.ts';
import { type HubName, isCommitHash, parseHubUrl } from './name.ts';
import { type HubSettings, hubSettings } from './settings.ts';

export interface HubOptions {
  /** Receives progress and warnings as whole sentences. */
  readonly log: (level: 'note' | 'warn', text: string) => void;
  /** The variables of huggingface_hub are read from here. Default: `process.env`. */
  readonly env?: NodeJS.ProcessEnv | undefined;
}

/** The files are tried in this order. */
export const WEIGHTS_FILES: readonly string[] = [
  'model.safetensors',
  'model.safetensors.index.json',
  'pytorch_model.bin',
  'pytorch_model.bin.index.json',
];
const PROGRESS_INTERVAL_MS = 3_000;
/** Smaller files are downloaded without a message. */
const MIN_ANNOUNCED_BYTES = 1_000_000;

/**
 * A model on the Hugging Face Hub. The first file that is fetched pins the revision, so that all files come from one commit.
 * A cached file of a pinned revision needs no network.
 *
 * @example
 * const path = await new HubModel('hf://timm/resnet18.a1_in1k', { log: console.log }).fetchWeights();
 */
export class HubModel {
  readonly #name: HubName;
  readonly #settings: HubSettings;
  /** Its `find` returns a path, null for a file that is known to be missing, or undefined if only the Hub can tell. */
  readonly #cache: ModelCache;
  /** It stands in for the cache, once a file could not be added to that. */
  #spare: ModelCache | null = null;
  readonly #log: HubOptions['log'];
  /** The commit that the revision is pinned to, or null while it is unknown. */
  #commit: string | null;

  /** @throws UsageError for a malformed name or environment variable */
  constructor(url: string, { log, env = process.env }: HubOptions) {
    this.#name = parseHubUrl(url);
    this.#settings = hubSettings(env);
    this.#cache = new ModelCache(this.#settings.cache, this.#name.repo);
    this.#log = log;
    const { revision } = this.#name;
    if (isCommitHash(revision)) this.#commit = revision;
    else this.#commit = this.#settings.isOffline ? this.#cache.readRef(revision) : null;
  }

  /** `hf://OWNER/NAME@COMMIT[/FILE]`, once a file has been fetched. */
  get url(): string {
    const { repo, revision, file } = this.#name;
    return `hf://${repo}@${this.#commit ?? revision}${file === undefined ? '' : `/${file}`}`;
  }

  /** Returns the local path of the model's weights, or of the index beside their shards. @throws HubError, UsageError */
  async fetchWeights(): Promise<string> {
    const path = await this.#fetchWeightsFile();
    for (const shard of isShardIndex(path) ? readShardIndex(path) : []) {
      if ((await this.fetchFile(shard)) !== null) continue;
      throw new HubNotFoundError(`${this.url} lacks ${shard}, which its index lists. Choose another revision.`);
    }
    if (this.#spare === null || this.#commit === null) return path;
    await this.#spare.borrow(this.#cache, this.#commit);
    return this.#spare.snapshotPath(this.#commit, this.#name.file ?? basename(path));
  }

  async #fetchWeightsFile(): Promise<string> {
    const files = this.#name.file === undefined ? WEIGHTS_FILES : [this.#name.file];
    const cached = files.map((file) => this.#cache.find(this.#commit, file)).find(Boolean);
    if (cached != null) return cached;
    for (const file of files) {
      const path = await this.fetchFile(file);
      if (path !== null) return path;
    }
    throw new HubNotFoundError(
      `${this.#settings.endpoint} has no ${files.join(' or ')} for ${this.url}. Check the name and the revision. If the weights have another file name, download that file and pass its path.`,
    );
  }

  /** Works like {@link fetchFile} in the folder of the weights, where an ONNX file has its external data. */
  async fetchBeside(name: string): Promise<string | null> {
    if (!/^\w[\w.+-]*$/.test(name)) return null;
    const folder = posix.dirname(this.#name.file ?? '');
    return await this.fetchFile(posix.join(folder, name));
  }

  /** Returns the first of these files that the model has, without downloading it. A cached file comes first. @throws HubError */
  async findFile(files: readonly string[]): Promise<string | undefined> {
    const cached = files.find((file) => this.#cache.find(this.#commit, file) != null);
    if (cached !== undefined || this.#settings.isOffline) return cached;
    for (const file of files.filter((name) => this.#cache.find(this.#commit, name) === undefined)) {
      const { etag } = await withRetries(
        () => requestMetadata(this.#settings, this.#urlOf(file)),
        this.#onRateLimit,
      ).catch((error: unknown) => {
        throw this.#toHubError(error, file);
      });
      const existsOnHub = etag !== null;
      if (existsOnHub) return file;
    }
    return undefined;
  }

  /** Returns the local path of one of the model's files, or null when the model has no such file. @throws HubError */
  async fetchFile(file: string): Promise<string | null> {
    const cached = this.#cache.find(this.#commit, file);
    if (cached !== undefined) return cached; // A cached null means that the file is known not to exist.
    if (this.#settings.isOffline) {
      throw new HubOfflineError(
        this.url,
        `${file} of ${this.url} is not in the cache, and HF_HUB_OFFLINE or TRANSFORMERS_OFFLINE forbids a download. ${this.#howToFetch()}`,
      );
    }
    const { revision } = this.#name;
    // If the file is cached for the revision's last known commit, a failed request falls back to it without retries.
    const lastCommit = this.#commit ?? this.#cache.readRef(revision);
    const fallback = this.#cache.find(lastCommit, file);
    try {
      // The metadata pins the commit. The cache then gets the file or its absence, and the revision's commit.
      const request = () => requestMetadata(this.#settings, this.#urlOf(file));
      const metadata = await (fallback === undefined ? withRetries(request, this.#onRateLimit) : request());
      // A response without a commit is a plain 404, which says too little to be cached.
      if (metadata.commit === null) return null;
      this.#commit ??= metadata.commit;
      let path: string | null = null;
      if (metadata.etag === null) {
        // The commit exists, but has no such file.
        await this.#cache.markMissing(this.#commit, file);
      } else {
        const commit = this.#commit;
        path = this.#cache.find(commit, file) ?? (await this.#addToCache(file, { ...metadata, commit }));
      }
      if (revision !== this.#commit) await this.#cache.writeRef(revision, this.#commit);
      return path;
    } catch (error) {
      if (!(error instanceof RequestFailure) || fallback === undefined) throw this.#toHubError(error, file);
      this.#commit = lastCommit;
      const { endpoint } = this.#settings;
      this.#log('warn', `The request to ${endpoint} failed (${error.message}), so the cached ${this.url} is used.`);
      return fallback;
    }
  }

  readonly #onRateLimit = (seconds: number): void => {
    this.#log('warn', `${this.#settings.endpoint} is limiting requests, so the download waits for ${seconds} s.`);
  };

  #addToCache(file: string, metadata: FileMetadata): Promise<string> {
    const { cache: root } = this.#settings;
    const add = (folder: string): Promise<string> => {
      const cache = new ModelCache(folder, this.#name.repo);
      if (folder !== root) this.#spare = cache;
      return cache.add(
        { ...metadata, file },
        (partial) => this.#download(file, metadata, partial, folder),
        () => this.#log('note', `Another process is downloading ${file} of ${this.#name.repo}. Waiting for it.`),
      );
    };
    return inWritableCache(root, add, { root, variable: 'HF_HUB_CACHE' });
  }

  async #download(file: string, { etag, size }: FileMetadata, path: string, cache: string): Promise<void> {
    const isAnnounced = this.#settings.showsProgress && size !== null && size >= MIN_ANNOUNCED_BYTES;
    const announce = (text: string): void => (isAnnounced ? this.#log('note', text) : undefined);
    const total = formatBytes(size ?? 0);
    let [received, announcedAt] = [0, monotonicMs()];
    const onProgress = (numBytes: number): void => {
      received = numBytes;
      if (monotonicMs() - announcedAt < PROGRESS_INTERVAL_MS) return;
      announcedAt = monotonicMs();
      announce(`Downloaded ${formatBytes(received)} of ${total} (${Math.floor((100 * received) / (size ?? 1))}%).`);
    };
    announce(`Downloading ${file} of ${this.#name.repo} (${total}) to ${cache}.`);
    let actual = '';
    // The first attempt may have continued a damaged partial file. The second one starts from nothing.
    for (let attempt = 0; attempt < 2; attempt += 1) {
      await withRetries(
        () => downloadRest(this.#settings, this.#urlOf(file), { path, size }, onProgress),
        this.#onRateLimit,
        () => received,
      );
      actual = await checksumOf(path, etag);
      if (actual === etag) return announce(`Downloaded ${total} and verified the checksum.`);
      await rm(path, { force: true });
    }
    throw new HubChecksumError(
      `${file} of ${this.url} arrived twice with a wrong checksum (${actual} instead of ${etag}) and was deleted. Check your proxy and HF_ENDPOINT. ${this.#howToFetch()}`,
    );
  }

  #urlOf(file: string): string {
    const revision = encodeURIComponent(this.#commit ?? this.#name.revision);
    return `${this.#settings.endpoint}/${this.#name.repo}/resolve/${revision}/${file}`;
  }

  #toHubError(cause: unknown, file: string): unknown {
    const { endpoint, cache, token } = this.#settings;
    if (cause instanceof RequestFailure && cause.isTransient) {
      const remedy =
        cause.status === 429
          ? `Wait until the rate limit has passed${token === null ? ' or set HF_TOKEN for a higher one' : ''}`
          : 'Check the network, HTTPS_PROXY and HF_ENDPOINT';
      return new HubUnavailableError(
        this.url,
        `${file} of ${this.url} could not be downloaded from ${endpoint} (${cause.message}). ${remedy}, and run the command again. ${this.#howToFetch()}`,
        { cause },
      );
    }
    if (cause instanceof RequestFailure) {
      const access = token === null ? 'set HF_TOKEN' : 'check that your token may read it';
      return new HubNotFoundError(
        `${endpoint} refused ${file} of ${this.url} (${cause.message}). Check the name and the revision. For a private or gated model, ${access}. ${this.#howToFetch()}`,
        { cause },
      );
    }
    if (!(isInstance(cause, Error) && 'syscall' in cause)) return cause;
    return new HubCacheError(
      `The cache ${cache} cannot be written (${cause.message}). Free some space, or set HF_HUB_CACHE to a writable folder.`,
      { cause },
    );
  }

  #howToFetch(): string {
    const { repo } = this.#name;
    const revision = this.#commit ?? this.#name.revision;
    const weights = this.#name.file ?? 'the weights (model.safetensors, or its shards and their index)';
    return (
      `To fetch the model on another machine, run \`hf download ${repo} --revision ${revision}\` there, and copy its cache folder to ${this.#cache.folder} on this host. ` +
      `Or save config.json, ${weights} and, if the model has one, preprocessor_config.json from ${this.#settings.endpoint}/${repo}/tree/${encodeURIComponent(revision)} in one folder, and pass that folder instead of the name.`
    );
  }
}
