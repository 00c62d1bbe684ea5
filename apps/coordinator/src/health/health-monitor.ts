import { existsSync } from 'node:fs';
import type { ControlMessage } from '@circlet/protocol';
import type { RunDirectory } from '../run-folder/run-directory.ts';
import { isInGeneration, isTraining, type MembershipState, type MemberState } from '../membership/state.ts';
import { DEFAULT_TIMEOUTS } from '../membership/timeouts.ts';
import type { Reporter } from '../output/reporter.ts';
import { LOSSES } from '../telemetry/cluster-metrics.ts';
import type { CoordinatorMetrics } from '../telemetry/metrics.ts';
import { type FlightMember, flightRecordName, flightRecords } from './flight-records.ts';
import { hangText } from './hang/hang-text.ts';
import { hangWatch } from './hang/hang-watch.ts';

/** Sees when a run hangs and who is to blame, and keeps what all workers did last when it ends badly. */
export interface HealthMonitor {
  /** @returns whether the message was meant for nobody else */
  message(from: string, message: ControlMessage): boolean;
  tick(): void;
  /** Of the membership. Where a worker is lost and the others go on, they tell what they were doing with it. */
  event(event: string, fields: Readonly<Record<string, unknown>>): void;
  /** The run has failed; its workers have left. */
  failed(cause: string): void;
}

export interface HealthMonitorDependencies {
  readonly reporter: Reporter;
  readonly metrics: CoordinatorMetrics;
  readonly directory: RunDirectory;
  readonly requestFlightRecord: (id: string) => void;
  /** What the workers of the generation wait for will never come. `late`: the rank that holds them up; null: none does. */
  readonly onPermanentHang: (reason: string, late: number | null) => void;
  readonly state: () => MembershipState;
  readonly nowMs: () => number;
}

/** Of lost workers: a long run on hosts that come and go must not fill its disk. */
const MOST_LOSSES = 16;

export function healthMonitor(dependencies: HealthMonitorDependencies): HealthMonitor {
  const { reporter, metrics, directory, requestFlightRecord, onPermanentHang: inVain, state, nowMs } = dependencies;
  const listed = (members: readonly MemberState[]): FlightMember[] =>
    members.map(({ id, rank, join: { host, pid } }) => ({ id, rank, host, pid }));
  /** Those of the last generation that trained, whoever of them is lost. */
  let trained: readonly FlightMember[] | null = null;
  let numLosses = 0;
  const { numShards, hangTimeoutMs = DEFAULT_TIMEOUTS.hangTimeoutMs } = state().settings;
  const watch = hangWatch(
    numShards,
    {
      began(hang) {
        const text = hangText(hang);
        metrics.hang(hang.cause.kind);
        directory.log('hang', { text, ...hang });
        reporter.warn(text);
        void flights.ask(text, listed(state().members));
      },
      inVain: (hang) => inVain(hangText(hang), hang.cause.kind === 'busy' ? hang.cause.rank : null),
      lasts: (seconds) => metrics.hangLasts(seconds),
      ended(hang) {
        directory.log('hang is over', { seconds: hang.seconds });
        reporter.note(`Training continues after a hang of ${hang.seconds.toFixed(0)} s.`);
      },
    },
    hangTimeoutMs / 1000,
  );
  const flights = flightRecords({
    want: requestFlightRecord,
    nowMs,
    date: () => new Date(),
    latest: (id) => watch.latest(id, nowMs()),
    store: (name, text) => directory.write(name, text),
    told(name) {
      directory.log('flight record', { file: name });
      reporter.note(`The workers' last operations are recorded in ${directory.path}/${name}`);
    },
    failed: (text) => reporter.warn(text),
    firstNumber: nextNumber(directory.path, flightRecordName),
  });
  /** The members that train now; none between two generations, where those before stay the last that did. */
  const noteTraining = (): readonly MemberState[] => {
    const now = state();
    const training = isTraining(now) ? now.members.filter(isInGeneration) : [];
    if (training.length > 0) trained = listed(training);
    return training;
  };
  return {
    message(from, message) {
      if (message.kind === 'whereabouts') watch.heard(from, message.body, nowMs());
      else if (message.kind === 'flightRecord') flights.heard(from, message.body);
      else {
        if (message.kind === 'progress') watch.applied(message.body);
        return false;
      }
      return true;
    },
    tick() {
      watch.tick(noteTraining(), nowMs());
    },
    event(event, { host, pid, code, reason }) {
      // Whoever is lost before the next tick took part too.
      if (event === 'training started' || event === 'generation committed') noteTraining();
      // One that failed has said why itself: a broken image, say.
      if (event !== 'worker lost' || !LOSSES.includes(String(code)) || trained === null) return;
      // One that did not train is missed by nobody.
      if (!trained.some((member) => member.host === host && member.pid === pid) || ++numLosses > MOST_LOSSES) return;
      const { members } = state();
      const survivors = trained.filter(({ id }) => members.some((member) => member.id === id));
      void flights.ask(String(reason), trained, survivors);
    },
    failed: (cause) => flights.write(cause, trained ?? listed(state().members)),
  };
}

/** Of an adopted folder: so many files of this kind are there, and the next number is free. */
function nextNumber(folder: string, nameOf: (number: number) => string): number {
  for (let number = 1; ; number++) if (!existsSync(`${folder}/${nameOf(number)}`)) return number;
}
