import { UsageError } from '@circlet/common';
import type { RunAccess, RunFacts } from '../../status/run-facts.ts';
import { connect, type Connection } from './connection.ts';
import type { LauncherRecord } from './launcher-record.ts';
import type { RelayMessage, RelayRequest } from './messages.ts';

const ANSWER_MS = 20_000;

type Host = NonNullable<LauncherRecord['host']>;
type Question = (id: number) => RelayRequest;

/** A host cannot be asked. The message completes "cannot be reached (…)". */
export class UnreachableError extends Error {}

/** Reaches runs on other hosts, with one ssh login for each host. Disposing closes the connections. */
export interface RemoteRuns extends Disposable {
  /** The methods of the result reject with an {@link UnreachableError} or a `UsageError`. */
  accessOf(host: Host): RunAccess;
}

export function remoteRuns(): RemoteRuns {
  const connections: Connection[] = [];
  const askers = new Map<string, (question: Question) => Promise<RunFacts | null>>();
  const open = ({ target, installation }: Host): ((question: Question) => Promise<RunFacts | null>) => {
    const waiting = new Map<number | undefined, (answer: RelayMessage & { kind: 'facts' }) => void>();
    const onMessage = (message: RelayMessage): void =>
      void (message.kind === 'facts' && waiting.get(message.id)?.(message));
    const connection = connect(target, installation, { onMessage });
    connections.push(connection);
    return async (question) => {
      const id = waiting.size;
      const answered = new Promise<RelayMessage & { kind: 'facts' }>((resolve) => waiting.set(id, resolve));
      connection.send(question(id));
      const timer = setTimeout(() => connection.close(), ANSWER_MS);
      const answer = await Promise.race([answered, connection.closed]);
      clearTimeout(timer);
      if ('cause' in answer) throw new UnreachableError(answer.text || 'it does not answer');
      if (answer.error !== undefined) throw new UsageError(`${target}: ${answer.error}`);
      return answer.facts;
    };
  };
  return {
    accessOf(host) {
      const { target, runDir } = host;
      const ask = (question: Question): Promise<RunFacts | null> => {
        const asker = askers.get(target) ?? open(host);
        askers.set(target, asker);
        return asker(question);
      };
      return {
        read: () => ask((id) => ({ kind: 'read', id, runDir })),
        requestStop: async (request) => void (await ask((id) => ({ kind: 'request stop', id, runDir, request }))),
      };
    },
    [Symbol.dispose]: () => connections.forEach((connection) => connection.close()),
  };
}
