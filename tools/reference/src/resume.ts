import { RESUME_RULES, type ResumeRule } from '../../../packages/recipe/src/resume-rules.ts';
import { code, page, prose, table } from './markdown.ts';

const KINDS: Readonly<Record<ResumeRule['kind'], string>> = {
  free: 'Free',
  converted: 'Converted',
  resets: 'Resets state',
  checked: 'Refused if it does not fit',
  refused: 'Refused',
};

export function resumePage(): string {
  const rows = RESUME_RULES.map(({ keys, kind, when, effect }) => [
    keys.map(code).join(', '),
    when?.text ?? '',
    KINDS[kind],
    prose(effect),
  ]);
  const inPlace = RESUME_RULES.flatMap((rule) => (rule.inPlace === undefined ? [] : rule.keys));
  return page('Changes on resuming', code('packages/recipe/src/resume-rules.ts'), [
    'The first row that names a changed key, and whose condition holds, says what `--resume` does with it. `key.*` includes all keys below `key`, `N` is an index in a list, and `RUN` is the folder of the resumed run.',
    table(['Keys', 'Condition', 'Change', 'Effect'], rows),
    'The best validation score carries a fingerprint of what was scored: the images, the network, the preprocessing, the metric, and whether the weights were the EMA. If a change alters that fingerprint, the best checkpoint and early stopping start again, and the run names the cause. With `validation.maxImages`, `validation.sampleSeed` chooses the scored images, and a change of `seed` keeps them.',
    `A run that continues in its own folder may change only ${inPlace.map(code).join(', ')}.`,
  ]);
}
