import type { Rendezvous } from './group.ts';
import { probeMemory } from './memory.ts';
import { probeTensorflow } from './tensorflow.ts';
import { probeTraining, type TrialSettings } from './training.ts';

/**
 * Runs one of `circlet doctor`'s tests of this host (a probe), and sends the parent process the result or the error. In
 * a test with several ranks, the parent also relays their socket addresses (`rendezvous`).
 *
 * @param settings - The training probe's settings as JSON.
 */
export async function runProbe(what: string, settings = '{}'): Promise<void> {
  const send = (message: unknown): Promise<void> =>
    new Promise((resolve) => process.send?.(message, undefined, undefined, () => resolve()) ?? resolve());
  const rendezvous: Rendezvous = async (endpoints) => {
    const answer = new Promise((resolve) => process.once('message', resolve)) as ReturnType<Rendezvous>;
    await send({ endpoints });
    return answer;
  };
  const probe = (): Promise<unknown> => {
    if (what === 'training') return probeTraining(JSON.parse(settings) as TrialSettings, rendezvous);
    return what === 'memory' ? probeMemory(rendezvous) : probeTensorflow();
  };
  try {
    await send({ found: await probe() });
  } catch (error) {
    const { code, message } = error as Error & { code?: unknown };
    await send({ failed: { code: typeof code === 'string' ? code : '', message } });
  }
}
