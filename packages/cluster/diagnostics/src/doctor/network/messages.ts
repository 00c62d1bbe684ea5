import * as z from 'zod';
import type { Finding } from '../finding.ts';
import { MAX_TESTED_PORTS } from '../limits.ts';
import type { OwnAddress } from './address.ts';
import type { Attempt } from './try-edge.ts';

/**
 * Raise this when an older `circlet doctor` would misread a message. It is separate from the version of the protocol
 * that training uses, so that doctors of different releases can compare their versions.
 */
const PROTOCOL_VERSION = 1;

/** Each host runs `circlet doctor`, a check of the setup, and sends this description of itself to the first host. */
export interface HostCard extends OwnAddress {
  readonly name: string;
  /** This is true if the address was given on the command line, and false if a guest detected it. */
  readonly isGiven: boolean;
  /** The leader sets this for a host whose address is not the one at which the other end of a connection sees it. */
  readonly isBehindNat?: boolean;
  /** The versions of Circlet and Node. */
  readonly circlet: string;
  readonly node: string;
  /** TensorFlow's version, or null if it does not work on that host. */
  readonly tensorflow: string | null;
  /** cuDNN's version. It is absent on a host without a GPU. */
  readonly cudnn?: string | undefined;
  readonly processor: string;
  /** The UUIDs of the physical GPUs that the host's workers would use. */
  readonly gpus: readonly string[];
  /** The ports of `--port-range` on which the host listens for the test. */
  readonly ports?: readonly number[] | undefined;
  /** The problems that the host's local checks have found. */
  readonly findings: readonly Finding[];
}

/** The messages of `circlet doctor`'s network checks, between the first host (the leader) and the others (guests). */
export type DoctorMessage =
  /** A guest introduces itself, with its port for connection tests and the name by which it reached the first host. */
  | { readonly kind: 'hello'; readonly card: HostCard; readonly echoPort: number; readonly dialled: string }
  /** The leader asks a guest to test its connection to an address, and further ports of that host. */
  | { readonly kind: 'try'; readonly address: string; readonly ports?: readonly number[] | undefined }
  | { readonly kind: 'tried'; readonly attempt: Attempt }
  /** The leader sends the combined findings. */
  | { readonly kind: 'verdict'; readonly findings: readonly Finding[] }
  /** A guest acknowledges the findings, so that the leader can exit. */
  | { readonly kind: 'heard' };

/** A DNS name has at most 255 characters. */
const name = z.string().max(255);
const text = z.string().max(4_096);
const port = z.int().min(1).max(65_535);
const ports = z.array(port).max(MAX_TESTED_PORTS).optional();

const finding: z.ZodType<Finding> = z.object({
  check: name,
  severity: z.enum(['ok', 'warning', 'error']),
  text: z.string(),
});

/** The result of a connection test. `stranger` is another program on the port, and `aheadMs` the clocks' offset. */
const attempt: z.ZodType<Attempt> = z.discriminatedUnion('outcome', [
  z.object({
    outcome: z.literal('unreachable'),
    why: z.enum(['silent', 'refused', 'no route', 'no name', 'stranger']),
  }),
  z.object({ outcome: z.literal('lost'), what: z.enum(['small frames', 'large frames']) }),
  z.object({
    outcome: z.literal('measured'),
    roundTripMs: z.number(),
    aheadMs: z.number(),
    uncertaintyMs: z.number(),
    bytesPerSecond: z.number(),
    closedPorts: ports,
  }),
]);

const card: z.ZodType<HostCard> = z.object({
  name,
  address: name,
  interfaceName: text,
  mtu: z.number().nullable(),
  virtual: z.array(text).max(256), // These are the host's interfaces for containers or virtual machines.
  isGiven: z.boolean(),
  circlet: text,
  node: text,
  tensorflow: text.nullable(),
  cudnn: text.optional(),
  processor: text,
  gpus: z.array(text).max(256).default([]),
  ports,
  findings: z.array(finding).max(64),
});

const message: z.ZodType<DoctorMessage> = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('hello'), card, echoPort: port, dialled: name }),
  z.object({ kind: z.literal('try'), address: name, ports }),
  z.object({ kind: z.literal('tried'), attempt }),
  z.object({ kind: z.literal('verdict'), findings: z.array(finding) }),
  z.object({ kind: z.literal('heard') }),
]);

const envelope = z.object({ doctor: z.literal(PROTOCOL_VERSION), message });

export function encodeMessage(content: DoctorMessage): string {
  return JSON.stringify({ doctor: PROTOCOL_VERSION, message: content });
}

/** Decodes a message, or returns null if it is malformed or has another protocol version. */
export function decodeMessage(bytes: Uint8Array): DoctorMessage | null {
  try {
    return envelope.parse(JSON.parse(Buffer.from(bytes).toString('utf8'))).message;
  } catch {
    return null;
  }
}
