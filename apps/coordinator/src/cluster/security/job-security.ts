import {
  allowList,
  type JobKeys,
  type MintedToken,
  newJobKeys,
  type OnStranger,
  type SecurityMode,
  tokenMint,
} from '@circlet/security';

/** The settings that control which workers may join a job. The mode `plain` admits all, and the others need a token. */
export interface AccessOptions {
  readonly mode: SecurityMode;
  /** The file from which `circlet join` reads the token, or undefined for the default. */
  readonly tokenFile: string | undefined;
  /** How long a join token is valid. */
  readonly tokenMs: number;
}

/** The keys and tokens that authenticate workers to the coordinator of one job. */
export interface JobSecurity extends Disposable {
  readonly mode: SecurityMode;
  /** The options of the ZeroMQ socket on which the coordinator talks to the workers. */
  readonly socketOptions: object;
  /** Returns a join token with at least half of its lifetime left, or null in plain mode. */
  joinToken(): string | null;
  /** Returns the token with which an admitted worker reconnects. It never expires, and is empty in plain mode. */
  memberToken(): string;
}

export interface JobSecurityOptions {
  readonly mode: SecurityMode;
  /** How long a join token is valid. */
  readonly tokenMs: number;
  readonly nowMs: () => number;
  /** Is called with the reason whenever an unauthorized peer is rejected. */
  readonly onStranger: OnStranger;
  /** The previous coordinator's keys after a failover. By default new ones are generated. */
  readonly keys?: JobKeys;
  /** The tokens that the previous coordinator has issued. */
  readonly minted?: readonly MintedToken[];
  /** Is called before a new token is handed out, so that it can be saved for a failover. */
  readonly onMint?: (keys: JobKeys, minted: readonly MintedToken[]) => void;
}

/** Creates a job's keys, and admits only connections with one of its tokens. */
export async function jobSecurity(options: JobSecurityOptions): Promise<JobSecurity> {
  const { mode, tokenMs, nowMs, onStranger, keys = newJobKeys(), minted = [], onMint } = options;
  if (mode === 'plain') {
    return { mode, socketOptions: {}, joinToken: () => null, memberToken: () => '', [Symbol.dispose]: () => undefined };
  }
  const mint = tokenMint({ mode, keys, validMs: tokenMs, nowMs, minted, onMint: (all) => onMint?.(keys, all) });
  const list = await allowList((publicKey) => {
    const verdict = mint.admits(publicKey);
    if (verdict === 'admitted') return true;
    onStranger(verdict);
    return false;
  });
  return {
    mode,
    socketOptions: { curveSecretKey: keys.coordinator.secretKey, ...list.socketOptions },
    joinToken: () => mint.current(),
    memberToken: () => mint.forMember(),
    [Symbol.dispose]: () => list[Symbol.dispose](),
  };
}
