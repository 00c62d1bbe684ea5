import { type Command, section } from '../cli/command.ts';
import { DEVICE, LATEST_MODEL, OUTSIDE_LINKS, PLUGIN, THREADS } from '../cli/shared-flags.ts';
import { serveInWorker } from '../processes/worker-program.ts';

export const command: Command<object> = {
  group: 'Use a model',
  summary: 'Serve embed, compare and search over HTTP',
  description:
    'Serves a model over HTTP. POST images to /embed, /compare or /search as the body, as form files, or as JSON with base64. GET / describes the model, and /health and /metrics are for monitoring.',
  flags: [
    LATEST_MODEL,
    {
      name: 'index',
      value: 'PATH',
      help: 'Images for /search: an embeddings file that embed wrote, or a folder or data set to embed first',
    },
    OUTSIDE_LINKS,
    PLUGIN,
    THREADS,
    DEVICE,
    ...section('Access', [
      {
        name: 'host',
        value: 'ADDRESS',
        help: 'Address to listen on. Any but a loopback address needs --token-file',
        default: '127.0.0.1',
      },
      { name: 'port', value: 'N', help: 'Port to listen on; 0 picks a free one', default: '8000' },
      { name: 'token-file', value: 'FILE', help: 'File with the bearer token that every route but /health requires' },
      { name: 'cert', value: 'FILE', help: 'TLS certificate in PEM format' },
      { name: 'key', value: 'FILE', help: 'Private key of the TLS certificate' },
    ]),
    ...section('Limits', [
      { name: 'max-batch', value: 'N', help: 'Most images in one forward pass', default: '16' },
      {
        name: 'max-queue',
        value: 'N',
        help: 'Most images in work at once; further requests get status 503',
        default: '256',
      },
      {
        name: 'max-body',
        value: 'MIB',
        help: 'Largest request body in MiB; a larger one gets status 413',
        default: '32',
      },
      {
        name: 'body-timeout',
        value: 'SECONDS',
        help: 'Time in which a request body must arrive; a slower one gets status 408',
        default: '10',
      },
    ]),
  ],
  examples: ['api --model=runs/latest', 'api --index=photos.npy --host=0.0.0.0 --token-file=api.token'],
  run: (flags) => serveInWorker('api', flags),
};
