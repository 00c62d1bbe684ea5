/** What an error code means to the user. Both texts are Markdown. */
interface ErrorHelp {
  readonly cause: string;
  readonly remedy: string;
}

/** Every error code of every package, in alphabetical order. `npm run reference` writes docs/reference/errors.md from this table. */
export const ERRORS: Readonly<Record<string, ErrorHelp>> = {
  CIRCLET_API_ACCESS: {
    cause:
      '`circlet api` refused a request without the right token (401), from a web page of another origin (403), or for another host name (421).',
    remedy:
      'Send `Authorization: Bearer TOKEN`. For other users, a proxy or a host name, start the server with `--token-file`. Name the origin of a page with `--allow-origin` or `--allow-write-origin`.',
  },
  CIRCLET_API_BUSY: {
    cause: '`circlet api` is at its capacity or is stopping (503), or receives too many requests (429).',
    remedy: 'Retry after the time in `Retry-After`. Raise `--max-queue`, or start more servers.',
  },
  CIRCLET_API_FAILED: {
    cause: '`circlet api` could not compute the answer to a valid request (500).',
    remedy: "Read the server's standard error for the cause.",
  },
  CIRCLET_API_REQUEST: {
    cause:
      'A request to `circlet api` is malformed, too slow, has the wrong route or method, or names an index or item that the server does not have.',
    remedy: 'Correct what the message names.',
  },
  CIRCLET_API_TOO_LARGE: {
    cause: 'A request to `circlet api` has too large a body or too many images (413).',
    remedy: 'Split the request, or raise `--max-body`.',
  },
  CIRCLET_BACKBONE_INPUT: {
    cause: 'The images do not have the size that the network was built for.',
    remedy: 'Resize the images, or build the network with a matching `inputShape`.',
  },
  CIRCLET_BACKBONE_ONNX_GRAPH: {
    cause: 'An ONNX graph does not fit the size of the images, or is damaged. The message names the node.',
    remedy: 'Use the image size that it was exported for, or export it again.',
  },
  CIRCLET_BACKBONE_ONNX_UNSUPPORTED: {
    cause: 'An ONNX graph uses ops that Circlet cannot train. The message lists them all.',
    remedy: 'Choose an output before them with `--onnx-output`, or replace those layers and export the model again.',
  },
  CIRCLET_BACKBONE_OPTIONS: {
    cause: "The backbone's options do not describe a valid network. The message lists every problem.",
    remedy: 'Correct the options that it names.',
  },
  CIRCLET_BACKBONE_TENSOR_MISSING: {
    cause: 'The forward pass lacks a parameter, a running statistic or the dropout seed.',
    remedy: 'Pass every tensor that the network declares, and a seed if it uses dropout.',
  },
  CIRCLET_CHECKPOINT_ARCHITECTURE: {
    cause: "The checkpoint's tensors belong to another model. The message lists the first differences.",
    remedy: 'Use the recipe that the model was trained with.',
  },
  CIRCLET_CHECKPOINT_CONTENT: {
    cause: 'The data to save is invalid: values do not match their shape, or the step is not a valid step number.',
    remedy: 'Correct the calling code.',
  },
  CIRCLET_CHECKPOINT_DAMAGED: {
    cause: "A checkpoint file's size or content has changed since it was written. The message names the file.",
    remedy: 'Resume from another checkpoint, or restore the file from a backup.',
  },
  CIRCLET_CHECKPOINT_INCOMPLETE: {
    cause: 'A process was killed before it finished writing this checkpoint.',
    remedy: 'No action is needed. Circlet skips the checkpoint, and the next save removes it.',
  },
  CIRCLET_CHECKPOINT_MISSING: {
    cause: 'There is no checkpoint at the path.',
    remedy: 'Check the path, or start without resuming.',
  },
  CIRCLET_CHECKPOINT_NONE_GOOD: {
    cause: 'Every checkpoint in the folder is damaged. The message says how.',
    remedy: 'Restore one from a backup, or start without resuming.',
  },
  CIRCLET_CHECKPOINT_UNREADABLE: {
    cause: "The operating system refuses to read a checkpoint's files.",
    remedy: 'Check the disk and the permissions.',
  },
  CIRCLET_CHECKPOINT_VERSION: {
    cause: 'A newer release wrote the checkpoint, in a format that this release cannot read.',
    remedy: 'Use the release that wrote it.',
  },
  CIRCLET_CHECKPOINT_WRITE: {
    cause:
      'A checkpoint could not be written, and the partial one was removed. The newest earlier checkpoint is intact.',
    remedy: "Free some space or fix the folder's permissions. A run that is still training tries again.",
  },
  CIRCLET_COLLECTIVE_ABORTED: {
    cause: 'A rank aborted the process group. The message gives its reason.',
    remedy: 'Read the log of that rank.',
  },
  CIRCLET_COLLECTIVE_ARGUMENT: {
    cause: 'A collective op was called with invalid lengths or counts.',
    remedy: 'Correct the call. The message gives the expected lengths.',
  },
  CIRCLET_COLLECTIVE_CONNECT: {
    cause: 'The ranks could not connect to each other.',
    remedy: 'Check that the nodes can reach each other at the advertised addresses.',
  },
  CIRCLET_COLLECTIVE_FRAMES_LOST: {
    cause: 'Authenticated frames were dropped or modified in transit.',
    remedy: 'Find out what sits between the two nodes. The process group has to be formed again.',
  },
  CIRCLET_COLLECTIVE_MISMATCH: {
    cause: 'Two peers are running different collective ops.',
    remedy: 'Give all workers the same recipe and the same release.',
  },
  CIRCLET_COLLECTIVE_PEER_LOST: {
    cause: 'The connection to a peer closed.',
    remedy: 'Find out why that worker exited. An elastic run continues without it.',
  },
  CIRCLET_COLLECTIVE_PEER_SILENT: {
    cause: 'A peer is connected but sends nothing. The message names the bucket and the phase.',
    remedy: 'Check what that worker is doing.',
  },
  CIRCLET_COORDINATOR_DEVICE_DIFFERS: {
    cause: "A worker's device type differs from the run's `--device`.",
    remedy: 'Start the worker with the same `--device`.',
  },
  CIRCLET_COORDINATOR_HOSTS_DIFFER: {
    cause:
      "In deterministic mode, a worker's CPU, TensorFlow build or thread count differs from the run's. The message says which.",
    remedy: 'Use identical nodes, or pass `--set=deterministic=false`.',
  },
  CIRCLET_COORDINATOR_LEDGER_VERSION: {
    cause: "A newer release wrote the run's ledger.",
    remedy: 'Use the release that wrote it.',
  },
  CIRCLET_COORDINATOR_NODE_FAULT: {
    cause: 'One node of a job has a fault of its GPUs, libraries, disks or network. The message names the node.',
    remedy:
      'The exit code is 1, which the shipped Slurm script and Job retry. If it persists, repair or exclude the node.',
  },
  CIRCLET_COORDINATOR_PEER_UNREACHABLE: {
    cause: '`circlet doctor` on the first node cannot be reached, or has exited.',
    remedy: 'Check that it is running, and check its address and the firewall.',
  },
  CIRCLET_COORDINATOR_PLANS_DIFFER: {
    cause: 'Two workers see different data, or compiled different graphs.',
    remedy: 'Give all nodes the same files and the same release.',
  },
  CIRCLET_COORDINATOR_PORT_IN_USE: {
    cause: 'Another program is listening on the address, or this host does not have it.',
    remedy: 'Choose another port, widen `--port-range`, or stop that program. In Docker, use `--network=host`.',
  },
  CIRCLET_COORDINATOR_RENDEZVOUS: {
    cause: 'The tasks of a multi-node job did not find each other within `--rendezvous-timeout`.',
    remedy:
      'Check the address and the secret that the message names. Behind a firewall, set `--port-range`. If tasks start over ten minutes apart, raise the timeout.',
  },
  CIRCLET_COORDINATOR_RUN_FAILED: {
    cause: 'Training ended early. The message names the worker and the last checkpoint.',
    remedy: 'Fix the cause, then continue with `--resume`.',
  },
  CIRCLET_COORDINATOR_STANDSTILL: {
    cause:
      'The run hung three times without getting further, because a device, a disk or a plugin blocks, or the network loses data.',
    remedy:
      'Read `flight-record-*.json`, check the workers that the message names, then continue with `--resume`. If they are only slow, raise `--hang-timeout`.',
  },
  CIRCLET_COORDINATOR_STATE_DAMAGED: {
    cause: "The coordinator's failover state is missing or corrupt.",
    remedy: 'Continue from the last checkpoint with `--resume`.',
  },
  CIRCLET_COORDINATOR_STATE_VERSION: {
    cause: "Another release wrote the coordinator's failover state.",
    remedy: 'Run `circlet take-over` with the release that started the run, or continue with `--resume`.',
  },
  CIRCLET_COORDINATOR_SUPERSEDED: {
    cause: 'Another coordinator took over the run because this one seemed dead.',
    remedy: 'No action is needed. The other coordinator continues the run.',
  },
  CIRCLET_COORDINATOR_USAGE: {
    cause: 'A flag, an argument or an input file is invalid.',
    remedy: 'Correct what the message names.',
  },
  CIRCLET_COORDINATOR_VERSION: {
    cause: 'A worker of another release, or one that was built from other sources, tried to join.',
    remedy: 'Check out or install the same commit on all nodes.',
  },
  CIRCLET_COORDINATOR_WORKER_LOST: {
    cause: 'A worker exited before training finished.',
    remedy: 'Read its last log lines, then continue with `--resume`.',
  },
  CIRCLET_COORDINATOR_WORKER_SILENT: {
    cause: 'A worker sent no heartbeat within the timeout.',
    remedy: 'Check that its node is up, then continue with `--resume`.',
  },
  CIRCLET_DATA_ARCHIVE_CORRUPT: {
    cause: 'The zip file is truncated or corrupt.',
    remedy: 'Copy or download it again.',
  },
  CIRCLET_DATA_ARCHIVE_UNSUPPORTED: {
    cause: 'A zip entry is encrypted, or uses a compression method other than deflate.',
    remedy: 'Zip the images again, stored or deflated, without a password.',
  },
  CIRCLET_DATA_BATCH_NOT_DIVISIBLE: {
    cause: 'The global batch size is not a multiple of the micro-batch size.',
    remedy: 'Change `batch.global` or `batch.microBatchSize`. The number of workers does not matter.',
  },
  CIRCLET_DATA_CACHE: {
    cause: 'The cache of rasterized images cannot be written.',
    remedy: 'Free some space, or choose another cache folder.',
  },
  CIRCLET_DATA_CHANGED: {
    cause: "The dataset's files have changed since the checkpoint was saved.",
    remedy:
      "Resume with the original files, or start a new run from the model's weights. If their names and sizes are the same, `--allow-changed-images` resumes on the new ones.",
  },
  CIRCLET_DATA_DETECTOR: {
    cause: 'The face detector cannot be downloaded, is not YuNet, or is missing from the folder of its model.',
    remedy: 'Pass a YuNet file with `--detector=FILE`, or restore `detector.onnx` beside `recipe.yaml`.',
  },
  CIRCLET_DATA_DECODER_CRASHED: {
    cause: 'A decoder process crashed or hung twice on the same image.',
    remedy: 'Remove that image.',
  },
  CIRCLET_DATA_DECODER_START: {
    cause: 'No decoder process can be started.',
    remedy: 'Check that Circlet is built, and that npm installed `sharp` for this platform.',
  },
  CIRCLET_DATA_EMOJI_SETS: {
    cause: 'A package of the emoji dataset is missing or has the wrong version.',
    remedy: 'Run `npm ci`, or install the pinned `@iconify-json` packages.',
  },
  CIRCLET_DATA_EMPTY_CLASS: {
    cause: 'Some class folders contain no image. The message names them.',
    remedy: 'Remove those folders. In code, `allowEmptyClasses` skips them.',
  },
  CIRCLET_DATA_FORMAT: {
    cause: 'A file is truncated, corrupt or in another format. The message says where.',
    remedy: 'Copy or create the file again, or name its format explicitly.',
  },
  CIRCLET_DATA_FORMAT_UNSUPPORTED: {
    cause: 'A file uses an unsupported variant of its format, such as compression, HDF5 or a newer version.',
    remedy: 'Convert the file as the message describes.',
  },
  CIRCLET_DATA_HEIC_DECODER_MISSING: {
    cause: 'An image is in HEIC, and the optional decoder is not installed.',
    remedy: 'Run `npm install libheif-js`, or convert the images to JPEG.',
  },
  CIRCLET_DATA_IMAGE_CORRUPT: {
    cause: 'An image that was given to `compare` or to the API (422) is corrupt, too large or in an unknown format.',
    remedy: 'Convert it to JPEG or PNG.',
  },
  CIRCLET_DATA_IMAGE_NO_FACE: {
    cause: 'A face model found no face in a photo (422 in the API), or in any photo of a dataset.',
    remedy: 'Use photos in which a face is visible. `circlet inspect --faces` lists those without one.',
  },
  CIRCLET_DATA_KIND: {
    cause: 'The path holds no dataset in a supported format.',
    remedy: 'Pass a folder of images or a dataset in one of the supported formats.',
  },
  CIRCLET_DATA_LAYOUT: {
    cause:
      'The labels can be read from the folders, file names and tables in several ways, or not in the way that you asked for.',
    remedy: 'Choose one way with the flag that the message names.',
  },
  CIRCLET_DATA_LOADER_CLOSED: {
    cause: 'A batch was requested from a closed data loader.',
    remedy: 'Dispose of the loader only after the last batch.',
  },
  CIRCLET_DATA_MISSING: {
    cause: "The dataset's path does not exist.",
    remedy: 'Check the path.',
  },
  CIRCLET_DATA_NO_IMAGES: {
    cause: 'No class folder contains an image. The message counts the skipped files.',
    remedy: "Put each class's images into a folder of its own.",
  },
  CIRCLET_DATA_NO_POSITIVES: {
    cause: 'All losses are pair-level, and no batch contains two images of one class.',
    remedy: 'Use the P×K sampler that the message suggests, or a class-level loss.',
  },
  CIRCLET_DATA_ONE_IMAGE_PER_CLASS: {
    cause: 'P×K sampling and pair-level losses need positive pairs, but no class has two images.',
    remedy: 'Add images, or train a class-level loss on shuffled batches.',
  },
  CIRCLET_DATA_OPTIONS: {
    cause: 'A data option is out of range. The message lists every problem.',
    remedy: 'Correct the options that it names.',
  },
  CIRCLET_DATA_OUTSIDE_LINK: {
    cause: "A symbolic link in the dataset's folder points outside that folder.",
    remedy: 'Remove the link, or allow such links as the message describes.',
  },
  CIRCLET_DATA_OUTSIDE_PLAN: {
    cause: 'The caller asked the sampler for a step or micro-batch that does not exist.',
    remedy: "Fix the calling loop. If that loop is Circlet's own, report the bug.",
  },
  CIRCLET_DATA_PREPARE: {
    cause: 'A prepared dataset cannot be created in this folder or from this source.',
    remedy: 'Choose another output folder, or empty this one.',
  },
  CIRCLET_DATA_PREPARE_WRITE: {
    cause: "The disk is full, or the prepared dataset's folder is not writable.",
    remedy: 'Free some space or fix the permissions, then repeat the command. It resumes where it stopped.',
  },
  CIRCLET_DATA_STORAGE: {
    cause: 'The dataset at an `s3://` URL cannot be read, or is not a prepared dataset.',
    remedy: 'Follow the message. Only the output of `circlet prepare` can be read from S3.',
  },
  CIRCLET_DATA_TABLE: {
    cause: 'A table of labels or pairs has a missing or ambiguous column or an invalid row, or names a missing file.',
    remedy: 'Correct the row, or pass `--columns` or `--image-root`.',
  },
  CIRCLET_DATA_TOO_FEW_CLASSES: {
    cause: 'The dataset has fewer classes than a batch or one side of the split needs.',
    remedy: 'Lower the number of classes per batch, change the split, or add classes.',
  },
  CIRCLET_DATA_TOO_FEW_IMAGES: {
    cause: 'The dataset has fewer images than one global batch.',
    remedy: 'Lower the batch size, or add images.',
  },
  CIRCLET_DATA_TOO_MANY_BROKEN: {
    cause: 'More images are unreadable than the limit allows. The message names them.',
    remedy: 'Repair or remove them, or raise `data.maxBroken`.',
  },
  CIRCLET_DATA_UNREADABLE: {
    cause: 'The operating system refuses to read the path, or its disk kept failing or stalling.',
    remedy: 'Check the permissions and the disk. To wait longer for a disk, raise `CIRCLET_DISK_RETRY_SECONDS`.',
  },
  CIRCLET_EMBEDDER_DISPOSED: {
    cause: '`embed` was called after `dispose`.',
    remedy: 'Load the model again.',
  },
  CIRCLET_EMBEDDER_IMAGE: {
    cause: "An image cannot be decoded, or its pixel count does not match its size. The error's `index` identifies it.",
    remedy: 'Skip the image, or decode it yourself and pass its pixels.',
  },
  CIRCLET_EMBEDDER_MODEL: {
    cause: 'The exported model is missing, corrupt or of another version, or no TensorFlow.js backend can run it.',
    remedy: 'Export the model again, and import a TensorFlow.js backend before you load it.',
  },
  CIRCLET_EMBEDDER_OUTPUT: {
    cause: 'An embedding is zero, NaN or infinite.',
    remedy: 'Try another TensorFlow.js backend, and check the model with `circlet evaluate`.',
  },
  CIRCLET_EMBEDDER_PAGE: {
    cause: 'The demo page that compares two images has not been built.',
    remedy: 'Run `npx nx run embedder:build`.',
  },
  CIRCLET_EMBEDDER_PAGE_WRITE: {
    cause: 'The demo page cannot be written. No partial output is left.',
    remedy: 'Choose another path, or free some space.',
  },
  CIRCLET_EVALUATION_INPUT: {
    cause: "The arrays' lengths do not match, or the metric is undefined for this dataset.",
    remedy: 'Pass one label (and camera) per embedding, and use classes with at least two images.',
  },
  CIRCLET_EVALUATION_NOT_FINITE: {
    cause: 'An embedding contains NaN or infinity.',
    remedy: 'Check that training did not diverge, and that the batch norm statistics were loaded.',
  },
  CIRCLET_EVALUATION_PAIR_LIST: {
    cause: 'A pair list is not in the format of LFW or YTF, or names a missing or unreadable image or video.',
    remedy: 'Correct the line that the message names, or pass the folder that holds the images.',
  },
  CIRCLET_EVALUATION_SIMILARITY: {
    cause: 'A custom similarity function did not return a matrix of finite values.',
    remedy: 'Make `similarityBlock` return queries × galleryᵀ in row-major order.',
  },
  CIRCLET_HUB_CACHE: {
    cause: 'The cache of models from the Hugging Face Hub cannot be written.',
    remedy: 'Free some space, or set HF_HUB_CACHE to a writable folder.',
  },
  CIRCLET_HUB_CHECKSUM: {
    cause: 'A file from the hub arrived twice with a wrong checksum.',
    remedy: 'Check your proxy and HF_ENDPOINT, or download the model by hand and pass its folder.',
  },
  CIRCLET_HUB_NOT_FOUND: {
    cause: 'The hub has no such model, revision or file of weights, or it refuses access.',
    remedy: 'Check the name. For a private or gated model, set HF_TOKEN.',
  },
  CIRCLET_HUB_OFFLINE: {
    cause: 'HF_HUB_OFFLINE is set, and the cache lacks a file of the model.',
    remedy: 'Fetch the files that the message names on another machine, and copy them to this one.',
  },
  CIRCLET_HUB_UNAVAILABLE: {
    cause: 'The hub cannot be reached or keeps limiting requests, and the cache lacks a file of the model.',
    remedy: 'Check the network, HTTPS_PROXY and HF_ENDPOINT. The same command resumes the download.',
  },
  CIRCLET_INDEX_BUSY: {
    cause: 'Another process kept the index locked for a minute.',
    remedy: 'Try again when it has finished.',
  },
  CIRCLET_INDEX_FORMAT: {
    cause: 'The location holds no index, a damaged one, or one of a newer release.',
    remedy: 'Correct the location, restore a backup, or upgrade Circlet.',
  },
  CIRCLET_INDEX_IMAGES: {
    cause: 'The index cannot be embedded again, because some images have gone or changed. It is unchanged.',
    remedy: 'Restore the files that the message names, or remove their items.',
  },
  CIRCLET_INDEX_INPUT: {
    cause: 'An image, vector, label, id or option for an index is invalid.',
    remedy: 'Correct what the message names.',
  },
  CIRCLET_INDEX_MODEL: {
    cause: 'The index holds the embeddings of another model.',
    remedy: 'Use that model, or switch to the new one with `circlet index reembed`.',
  },
  CIRCLET_INDEX_STORAGE: {
    cause: 'The index cannot be written, because the disk is full or permission is missing. It is unchanged.',
    remedy: 'Free some space or fix the permissions, then try again.',
  },
  CIRCLET_INDEX_UNAVAILABLE: {
    cause: 'PostgreSQL cannot be reached or refuses the login, or pgvector or the `pg` package is missing.',
    remedy: 'Check the URL and the server, or install what the message names.',
  },
  CIRCLET_LOSS_INPUT: {
    cause: 'The shapes of the embeddings, logits or labels do not match, or a lost GPU cannot return their values.',
    remedy:
      'Pass a matrix with one row per sample, and one int32 label per sample. If the GPU is lost, reload the page.',
  },
  CIRCLET_LOSS_OPTIONS: {
    cause: 'An option of a loss is out of range.',
    remedy: 'Correct the values that the message names.',
  },
  CIRCLET_MODEL_CHANGED: {
    cause: 'The process of `loadModel` had to be started again, and found another model at the same path.',
    remedy: 'Restore the files, or call `loadModel` again and embed everything with the new model.',
  },
  CIRCLET_MODEL_CLOSED: {
    cause: 'A model of `loadModel` was used after `close`.',
    remedy: 'Close it after its last use.',
  },
  CIRCLET_MODEL_CRASHED: {
    cause: 'The process of `loadModel` ended while it loaded the model, or twice during one call.',
    remedy: 'Check the free memory, and lower `maxBatch`. The next call starts another process.',
  },
  CIRCLET_NEEDS_NODE: {
    cause: 'Node is older than version 26, or Bun or Deno ran a command or a function that needs TensorFlow or ZeroMQ.',
    remedy: 'Run the program with Node 26.',
  },
  CIRCLET_OPS_INPUT: {
    cause: 'An op received inputs that it does not support.',
    remedy: 'Correct the shape or option that the message names.',
  },
  CIRCLET_PLUGIN_DEFINITION: {
    cause: 'A plugin exports no valid definition, or its name is already taken.',
    remedy: 'Export the result of a `define…` call that has a unique name.',
  },
  CIRCLET_PLUGIN_DIFFERS: {
    cause: "This node's plugin source differs from the run's.",
    remedy: 'Use the same files on every node, and do not edit them during a run.',
  },
  CIRCLET_PLUGIN_FAILED: {
    cause: "A plugin's code threw, or returned the wrong type or shape.",
    remedy: 'Correct the code that the message names.',
  },
  CIRCLET_PLUGIN_LOAD: {
    cause: 'A plugin file is missing, has a syntax error, or threw while it was imported.',
    remedy: 'Correct the path, or the line that the message names.',
  },
  CIRCLET_PLUGIN_MISSING: {
    cause: 'The recipe needs a plugin that was not passed. A stored or received recipe never loads code by itself.',
    remedy: 'Pass the file with `--plugin`, or with the `plugins` option of the library, if you trust it.',
  },
  CIRCLET_PREDICTION_PROFILE: {
    cause: 'The file is not a valid step profile. The message lists every problem.',
    remedy: 'Pass the folder of a run of this release, or its `profile.json`.',
  },
  CIRCLET_PREDICTION_SCENARIO: {
    cause: 'The requested workers, nodes, links and algorithm do not fit together.',
    remedy:
      'Correct what the message names, such as a partly filled node, a size that is not a power of two, or a rate of 0.',
  },
  CIRCLET_PROTOCOL_BODY: {
    cause: 'An outgoing message has a value that its field cannot hold.',
    remedy: 'Report it as a bug.',
  },
  CIRCLET_PROTOCOL_MESSAGE: {
    cause: 'The received bytes are not a valid protocol message.',
    remedy: "Find out what else connects to this port. If nothing does, compare the nodes' releases.",
  },
  CIRCLET_PROTOCOL_VERSION: {
    cause: 'The peer uses another version of the protocol.',
    remedy: 'Install the same Circlet release on all nodes.',
  },
  CIRCLET_RECIPE_BATCH: {
    cause: 'The global batch cannot be split into equal micro-batches.',
    remedy: 'Choose a `batch.microBatchSize` that divides `batch.global`.',
  },
  CIRCLET_RECIPE_INVALID: {
    cause: 'The recipe does not match the schema. The message lists the problems.',
    remedy: 'Correct the keys that it names.',
  },
  CIRCLET_RECIPE_NOT_FOUND: {
    cause: 'No file or preset has that name.',
    remedy: 'Use a preset that the message lists, or the path of a file.',
  },
  CIRCLET_SECURITY_JOIN_TOKEN: {
    cause: 'The join token is malformed or truncated.',
    remedy: 'Copy the whole token that the coordinator wrote for this run.',
  },
  CIRCLET_SECURITY_PAGE: {
    cause:
      'The HTTP endpoint cannot be served as configured, because its token, certificate or key is missing or invalid.',
    remedy: 'Supply what the message names.',
  },
  CIRCLET_STORAGE_CLIENT_MISSING: {
    cause: 'The optional AWS SDK is not installed.',
    remedy: 'Run `npm install @aws-sdk/client-s3 @aws-sdk/lib-storage`.',
  },
  CIRCLET_STORAGE_LOCAL_DISK: {
    cause: 'The local file of an upload or download cannot be read or written.',
    remedy: 'Free some space, or choose another disk with `--runs` or `XDG_CACHE_HOME`.',
  },
  CIRCLET_STORAGE_LOCKED: {
    cause: 'Another job is running in the same `s3://` run folder.',
    remedy: 'Stop that job, or choose another `--run-dir`. The lock of a killed job expires by itself.',
  },
  CIRCLET_STORAGE_REFUSED: {
    cause: 'The S3 server or a mounted bucket rejected a request, or no credentials were found.',
    remedy: 'Check the URL, the permissions and the AWS environment variables.',
  },
  CIRCLET_STORAGE_UNAVAILABLE: {
    cause: 'The S3 server or a mounted bucket cannot be reached, or keeps failing.',
    remedy: 'Check the network, and `AWS_ENDPOINT_URL` or the mount.',
  },
  CIRCLET_STORAGE_USAGE: {
    cause: 'An `s3://` URL, a `CIRCLET_S3_…` variable or an AWS setting is malformed.',
    remedy: 'Write the URL as `s3://bucket/prefix`, or correct the setting that the message names.',
  },
  CIRCLET_TENSORFLOW_ABANDONED: {
    cause: 'A graph execution was aborted by its signal. If the graph updates variables, some may have changed.',
    remedy: 'Restore the variables that the message names, then run it again.',
  },
  CIRCLET_TENSORFLOW_BACKEND: {
    cause: 'The TensorFlow.js backend that should run the graph is not ready.',
    remedy: "Import the backend's package and await `tf.setBackend` first.",
  },
  CIRCLET_TENSORFLOW_DEVICE: {
    cause:
      '`nvidia-smi` fails or hangs, `CUDA_VISIBLE_DEVICES` is invalid, no GPU is free, or the driver or cuDNN is too old.',
    remedy: 'Fix the driver or the variable, or pass `--device=cpu`.',
  },
  CIRCLET_TENSORFLOW_INSTALL: {
    cause: "TensorFlow's libraries could not be installed. No partial installation is left.",
    remedy: 'Fix what the message names: pip, disk space, the network or an unsupported CPU.',
  },
  CIRCLET_TENSORFLOW_LOAD: {
    cause: "TensorFlow's libraries exist but cannot be loaded.",
    remedy: 'Run `circlet install` again.',
  },
  CIRCLET_TENSORFLOW_MISSING: {
    cause: "TensorFlow's libraries were not found.",
    remedy:
      'Run `circlet install` (with `--download` if a folder that you chose has gone), or set `CIRCLET_TENSORFLOW_DIR`.',
  },
  CIRCLET_TENSORFLOW_OPERATION: {
    cause: 'A TensorFlow op failed.',
    remedy: "Read TensorFlow's message, which names the op.",
  },
  CIRCLET_TENSORFLOW_OPTIONS: {
    cause: 'A runtime option is out of range.',
    remedy: 'Correct the values that the message names.',
  },
  CIRCLET_TENSORFLOW_PROGRAM: {
    cause: "A compiled graph's definition is inconsistent, or its inputs do not match it.",
    remedy: 'Correct what the message names.',
  },
  CIRCLET_TENSORFLOW_STARTED: {
    cause: 'TensorFlow is already running in this process with other options.',
    remedy: 'Use a separate process for each set of options.',
  },
  CIRCLET_TENSORFLOW_TRACE_ASSIGN: {
    cause: 'A traced function assigns to a TensorFlow.js variable.',
    remedy: 'Keep state in a `tf.variable(initial, false)` that a loss creates in `build`.',
  },
  CIRCLET_TENSORFLOW_TRACE_CONSTANT: {
    cause: 'A traced function has a constant of more than 16 MiB.',
    remedy: 'Make it an `nn.parameter` of a backbone, or a `tf.variable` that a loss creates in `build`.',
  },
  CIRCLET_TENSORFLOW_TRACE_GRADIENT: {
    cause: 'A traced function needs the gradient of an op that has none.',
    remedy: 'Use another op, or detach its result with `stopGradient`.',
  },
  CIRCLET_TENSORFLOW_TRACE_RANDOM: {
    cause: 'A traced function draws random numbers in JavaScript.',
    remedy: 'Use `nn.dropout` in a backbone, or draw fixed numbers in `build`.',
  },
  CIRCLET_TENSORFLOW_TRACE_UNUSED: {
    cause: 'The loss does not depend on a parameter whose gradient was requested.',
    remedy: 'Use the parameters that the message names, or remove them.',
  },
  CIRCLET_TENSORFLOW_TRACE_VALUE: {
    cause: "A traced function reads a tensor's values.",
    remedy: 'Remove `dataSync`, `data`, boolean masking and data-dependent control flow from it.',
  },
  CIRCLET_TRAINING_ALL_REDUCE: {
    cause: 'The all-reduce self-test before training returned wrong values.',
    remedy: 'Run `circlet doctor --gpus` on each node, and exclude the faulty device.',
  },
  CIRCLET_TRAINING_BATCH: {
    cause: 'A batch does not have the shape that the trainer was built for.',
    remedy: "Pass this rank's micro-batches, each with `batch.microBatchSize` images.",
  },
  CIRCLET_TRAINING_PLAN: {
    cause: 'The recipe describes a model or training setup that cannot be built.',
    remedy: 'Correct what the message names.',
  },
  CIRCLET_TRAINING_REPLICAS_DIFFER: {
    cause: "The replicas' weights are not bitwise identical.",
    remedy: "Compare the workers' hardware and releases, then resume from the last checkpoint.",
  },
  CIRCLET_TRAINING_STATE: {
    cause: 'The saved state belongs to another model.',
    remedy: 'Resume with the recipe that it was saved with.',
  },
  CIRCLET_TRAINING_STATE_COPY: {
    cause: 'The training state was corrupted on its way from one worker to another. The receiver applied none of it.',
    remedy: "Restart that worker. If it happens again, test its node's RAM and network.",
  },
  CIRCLET_WEIGHTS_FORMAT: {
    cause: 'The weights file is truncated, corrupt or too large. The message says where.',
    remedy: 'Copy or save the file again.',
  },
  CIRCLET_WEIGHTS_MISMATCH: {
    cause:
      'The weights belong to another network. The message lists missing keys, unexpected keys and shape mismatches.',
    remedy: 'Choose the recipe of that network, or the naming scheme that its keys follow.',
  },
  CIRCLET_WEIGHTS_STRUCTURE: {
    cause: "The ONNX graph differs from the recipe's network. The message names the first difference.",
    remedy: 'Choose the recipe of that network, or import its PyTorch `state_dict` instead.',
  },
  CIRCLET_WEIGHTS_UNREADABLE: {
    cause: 'The weights file does not exist or cannot be read.',
    remedy: 'Check the path and its permissions.',
  },
  CIRCLET_WEIGHTS_UNSUPPORTED: {
    cause:
      'The format is unsupported, or the pickle refers to more than a `state_dict` needs. None of its code was run.',
    remedy: 'Follow the message. Usually `torch.save(model.state_dict(), FILE)` writes a file that loads.',
  },
  CIRCLET_WEIGHTS_UNSUPPORTED_OP: {
    cause: "A plugin's backbone uses an op that cannot be exported. The message names it.",
    remedy: 'Replace the op, or export to safetensors.',
  },
  CIRCLET_WEIGHTS_WRITE: {
    cause: 'The file cannot be written. An existing file of that name is unchanged.',
    remedy: 'Choose another path, or free some space.',
  },
  CIRCLET_WORKER_ABANDONED: {
    cause: 'The current generation was aborted.',
    remedy: 'No action is needed. Training continues in the next generation.',
  },
  CIRCLET_WORKER_ABORTED: {
    cause: 'The coordinator ended the run.',
    remedy: "Read the coordinator's output for the reason.",
  },
  CIRCLET_WORKER_BUG: {
    cause: 'Circlet hit an unexpected error.',
    remedy: 'Report it, with the stack trace from the message.',
  },
  CIRCLET_WORKER_COORDINATOR_UNREACHABLE: {
    cause: 'No coordinator answered in time.',
    remedy: 'Check the address, and that the coordinator is running. Behind a firewall, set `--port-range`.',
  },
  CIRCLET_WORKER_EMBEDDINGS_DAMAGED: {
    cause: 'An embeddings file or one of its sidecar files has changed since `circlet embed` wrote it.',
    remedy: 'Delete it and embed the images again.',
  },
  CIRCLET_WORKER_EMBEDDINGS_WRITE: {
    cause: 'The embeddings file cannot be written, because the disk is full or the folder is not writable.',
    remedy: 'Free some space or fix the permissions, then repeat the command. It resumes where it stopped.',
  },
  CIRCLET_WORKER_GPU_UNUSABLE: {
    cause:
      "The worker's GPU is dead or full, or TensorFlow cannot use it. The run starts without it if `--min-workers` allows.",
    remedy:
      'Free or repair the GPU, or leave it out with `CUDA_VISIBLE_DEVICES`. If all fail, install the GPU build or fix the driver.',
  },
  CIRCLET_WORKER_LEFT_BEHIND: {
    cause: 'The coordinator considered this worker lost, and the others continued without it.',
    remedy: 'The worker rejoins by itself. If this recurs, find out what stalls its node or its network.',
  },
  CIRCLET_WORKER_NOT_FINITE: {
    cause:
      'The loss or gradient was not finite for `optimizer.maxRefused` batches in a row. The message names a file that lists their images.',
    remedy:
      'Inspect those images. Lower the learning rate, lengthen the warm-up, or clip gradients. Before the first update, check the precision and the initial weights instead.',
  },
  CIRCLET_WORKER_OTHER_ARITHMETIC: {
    cause: "A deterministic run was resumed on nodes whose numerics differ from the checkpoint's.",
    remedy:
      'Use the original hardware and TensorFlow, or resume into another `--run-dir` with `--set=deterministic=false`.',
  },
  CIRCLET_WORKER_OUT_OF_MEMORY: {
    cause: 'The worker ran out of host or GPU memory.',
    remedy:
      'Lower the micro-batch size (`batch.microBatchSize`), use activation checkpointing (`model.recompute`), or run fewer workers on the node.',
  },
  CIRCLET_WORKER_REFUSED: {
    cause: 'The coordinator rejected this worker.',
    remedy: "Correct what the coordinator's message names.",
  },
  CIRCLET_WORKER_REPLICAS_UNDECIDED: {
    cause: "The workers' weights differ and there is no majority to restore them from, as with two workers.",
    remedy: "Read `replicas-step-….json` in the run's folder, use one kind of device, and resume from a checkpoint.",
  },
  CIRCLET_WORKER_REPLICAS_UNSTEADY: {
    cause: 'The hashes of the weights differed step after step, although the weights were equal.',
    remedy: "Test the nodes' RAM and CPUs, then resume from the last checkpoint.",
  },
  CIRCLET_WORKER_REPLICA_UNSOUND: {
    cause: "A worker's weights diverged from the majority's for the second time in 1,000 steps, so it was quarantined.",
    remedy: "Continue without it, and test its node's RAM and CPU or GPU.",
  },
  CIRCLET_WORKER_TRAINED_FURTHER: {
    cause: 'The checkpoint is already past the last step of the resumed run.',
    remedy: 'Ask for more steps or epochs, or resume from an earlier checkpoint.',
  },
  CIRCLET_WORKER_TURNED_AWAY: {
    cause:
      'The coordinator closed the connection, because the join token is missing, has expired or belongs to another run.',
    remedy: "Pass this run's newest token, as a file or in `CIRCLET_TOKEN`.",
  },
  CIRCLET_WORKER_USAGE: {
    cause: "The worker's command line is invalid.",
    remedy: 'Correct what the message names.',
  },
};

/** Only these codes may become metric labels: a worker can send any text, and Prometheus keeps a series for each value. */
export const ERROR_CODES: ReadonlySet<string> = new Set(Object.keys(ERRORS));
