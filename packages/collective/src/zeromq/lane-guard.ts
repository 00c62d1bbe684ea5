import {
  allowList,
  commonSecret,
  frameSealer,
  isPublicKey,
  type KeyPair,
  newKeyPair,
  type OnStranger,
  passwordList,
  passwordOptions,
  type SealInspector,
  sealInspector,
  type SecurityMode,
} from '@circlet/security';
import { CollectiveArgumentError } from '../errors.ts';
import { type DecryptFrame, frameDecryptor, frameEncryptor, type ProtectFrame } from './frame-cipher.ts';

/** The security of the sockets (lanes) between ranks, whose messages (frames) are plain, authenticated or encrypted. */
export interface LaneSecurity {
  readonly mode: SecurityMode;
  /** Called when an unauthorized peer or an invalid frame is rejected. */
  readonly onStranger: OnStranger;
}

/** Identifies a process group by its training run and by its number within that run. */
export interface GroupIdentity {
  readonly job: string;
  readonly generation: number;
  readonly rank: number;
  /** The public key of every rank. Each publishes it in its endpoints, the list of its socket addresses. */
  readonly keys: readonly string[];
}

/**
 * Holds one rank's keys, and derives its socket options from them. The keys are new in each generation, that is,
 * whenever the process group is formed again because a worker joined or left.
 */
export interface LaneGuard extends Disposable {
  readonly mode: SecurityMode;
  /** The public key to publish in this rank's endpoints. It is empty in the mode `plain`. */
  readonly publicKey: string;
  readonly onStranger: OnStranger;
  /** The options of a receiving socket. */
  readonly pullOptions: object;
  /** Returns the options of a socket that sends to the rank with this key. */
  pushOptions(peerKey: string): object;
  /** The same options for the ZeroMQ-encrypted (CURVE) heartbeat sockets. Null unless the mode is `encrypted`. */
  readonly curve: Pick<LaneGuard, 'pullOptions' | 'pushOptions'> | null;
  /** Admits only these ranks, whose connections wait until this call. Returns null if one lacks a required key. */
  admit(identity: GroupIdentity): GroupGuard | null;
}

/** Authenticates or encrypts a group's frames. `endpointIndex` is a connection's index in the receiver's endpoints. */
export interface GroupGuard {
  /** Each connection may call this once, because a second sender would repeat its nonces. */
  sender(peer: number, endpointIndex: number): ProtectFrame;
  /** Returns the checker of the authentication tags on a peer's frames. Null unless `authenticated`. */
  inspector(peer: number, endpointIndex: number): SealInspector | null;
  /** Returns null unless the mode is `encrypted`. */
  decryptor(peer: number, endpointIndex: number): DecryptFrame | null;
}

export async function laneGuard({ mode, onStranger }: LaneSecurity): Promise<LaneGuard> {
  if (mode === 'plain') return plainGuard(onStranger);
  const localKeys = newKeyPair();
  // The sockets are bound before the group is known. `isMember` waits for this promise, which `admit` resolves.
  const { promise: members, resolve: resolveMembers } = Promise.withResolvers<ReadonlySet<string>>();
  const isEncrypted = mode === 'encrypted';
  const onUnproven = (): void => onStranger('no-keys');
  // A peer proves that it owns its key with a password that is derived from both ranks' keys.
  // Passwords travel unencrypted, so in the mode `encrypted` each is single-use and worthless to an eavesdropper.
  const passwords = await passwordList({ keys: localKeys, admit: isMember, onUnproven, isSingleUse: isEncrypted });
  const curveList = isEncrypted ? await allowList(isMember) : null;
  let nextConnectionId = 0;
  const usedSenderIds = new Set<string>();
  return {
    mode,
    publicKey: localKeys.publicKey,
    onStranger,
    pullOptions: passwords.socketOptions,
    // The connection's ID goes into its password, so that no two connections share one.
    pushOptions: (peerKey) => passwordOptions(localKeys, peerKey, isEncrypted ? nextConnectionId++ : undefined),
    curve: curveList && {
      pullOptions: { curveSecretKey: localKeys.secretKey, ...curveList.socketOptions },
      pushOptions: (peerKey) => ({
        curveServerKey: peerKey,
        curvePublicKey: localKeys.publicKey,
        curveSecretKey: localKeys.secretKey,
      }),
    },
    admit(identity) {
      if (!identity.keys.every(isPublicKey)) return null;
      resolveMembers(new Set(identity.keys));
      return groupGuard(localKeys, identity, isEncrypted, usedSenderIds);
    },
    [Symbol.dispose]() {
      // This rejects the connections that are still waiting.
      resolveMembers(new Set());
      passwords[Symbol.dispose]();
      curveList?.[Symbol.dispose]();
    },
  };

  async function isMember(publicKey: string): Promise<boolean> {
    const isAdmitted = (await members).has(publicKey);
    if (!isAdmitted) onStranger('unknown-key');
    return isAdmitted;
  }
}

function plainGuard(onStranger: OnStranger): LaneGuard {
  return {
    mode: 'plain',
    publicKey: '',
    onStranger,
    pullOptions: {},
    pushOptions: () => ({}),
    curve: null,
    admit: () => ({
      sender: () => (header, payload) => [header, payload],
      inspector: () => null,
      decryptor: () => null,
    }),
    [Symbol.dispose]: () => undefined,
  };
}

/** Derives a key for each job, generation, connection and direction, so that a frame is invalid in any other. */
function groupGuard(
  localKeys: KeyPair,
  identity: GroupIdentity,
  isEncrypted: boolean,
  usedSenderIds: Set<string>,
): GroupGuard {
  const { job, generation, rank, keys } = identity;
  const label = isEncrypted ? 'circlet encrypted frame' : 'circlet frame';
  const secret = (peer: number, { from, to }: { from: number; to: number }, endpointIndex: number): Buffer =>
    commonSecret(localKeys, keys[peer] ?? '', [label, job, generation, from, to, endpointIndex]);
  return {
    sender(peer, endpointIndex) {
      const senderId = JSON.stringify([job, generation, rank, peer, endpointIndex]);
      if (usedSenderIds.has(senderId)) {
        throw new CollectiveArgumentError(
          `rank ${rank} has used its sockets for generation ${generation} before; bind new ones`,
        );
      }
      usedSenderIds.add(senderId);
      if (isEncrypted) return frameEncryptor(secret(peer, { from: rank, to: peer }, endpointIndex), rank);
      const sealer = frameSealer(secret(peer, { from: rank, to: peer }, endpointIndex));
      return (header, payload) => [sealer.seal(header, payload), payload];
    },
    inspector: (peer, endpointIndex) =>
      isEncrypted ? null : sealInspector(secret(peer, { from: peer, to: rank }, endpointIndex)),
    decryptor: (peer, endpointIndex) =>
      isEncrypted ? frameDecryptor(secret(peer, { from: peer, to: rank }, endpointIndex)) : null,
  };
}
