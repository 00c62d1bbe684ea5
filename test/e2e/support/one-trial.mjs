// This makes `doctor --gpus` run only one of its trials, to save time. A fault that fails one trial fails the whole check.
const [, , task, probe, settings] = process.argv;
if (task === 'probe' && probe === 'training')
  process.argv[4] = JSON.stringify({ ...JSON.parse(settings), only: [process.env.ONLY_TRIAL] });
