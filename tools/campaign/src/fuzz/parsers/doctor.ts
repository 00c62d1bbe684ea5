import {
  decodeMessage,
  type DoctorMessage,
  encodeMessage,
  formatFindings,
  networkFindings,
} from '@circlet/coordinator/parsers';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';
import { sentenceProblem } from '../verdict.ts';

// This fuzzes the messages that the hosts of `circlet doctor` exchange while they test their network.

const FINDING = { check: 'memory', severity: 'error', text: 'too little' } as const;

/** A host describes itself with this in its first message. */
const CARD = {
  ...{ name: 'h1', address: '10.0.0.1', interfaceName: 'eth0', mtu: 1500, virtual: ['docker0 172.17.0.1'] },
  ...{ isGiven: false, circlet: '0.1.0', node: 'v22.13.0', tensorflow: '2.21.0', processor: 'x64 avx2' },
  ...{ gpus: ['GPU-1'], findings: [FINDING] },
};

const SAMPLES: readonly DoctorMessage[] = [
  { kind: 'hello', card: CARD, echoPort: 4242, dialled: '10.0.0.2' },
  { kind: 'try', address: 'tcp://10.0.0.1:7000' },
  { kind: 'tried', attempt: { outcome: 'unreachable', why: 'silent' } },
  { kind: 'tried', attempt: { outcome: 'lost', what: 'large frames' } },
  {
    kind: 'tried',
    attempt: { outcome: 'measured', roundTripMs: 0.2, aheadMs: 1, uncertaintyMs: 0.1, bytesPerSecond: 1e9 },
  },
  { kind: 'verdict', findings: [FINDING, FINDING] },
  { kind: 'heard' },
];

/** This terminal style adds no colours. */
const PLAIN = { bold: String, dim: String, accent: String, warning: String };

export const doctorParser: FuzzedParser = {
  name: 'doctor',
  reads: 'messages between doctors, and a verdict from them',
  sources: ['messages', 'network-findings', 'edge-findings', 'measured-findings'].map(
    (file) => `/packages/cluster/diagnostics/dist/doctor/network/${file}.js`,
  ),
  inputs: 2_000,
  limits: SMALL,
  open() {
    const trees = SAMPLES.map((sample) => treeOf(JSON.parse(encodeMessage(sample))));
    return {
      make(random) {
        const tree = random.pick(trees);
        if (random.isTrue(0.1)) return Buffer.from(printTree(tree));
        const text = Buffer.from(printTree(mutateTree(tree, random)));
        return random.isTrue(0.1) ? mutateBytes(text, random) : text;
      },
      isPastHeader: (input) => /^\{"doctor":1,"message":\{/.test(Buffer.from(input).toString()),
      feed(input) {
        const message = decodeMessage(input);
        if (message === null) return;
        const findings =
          message.kind === 'verdict'
            ? message.findings
            : networkFindings(
                message.kind === 'hello' ? [message.card, message.card] : [CARD, CARD],
                message.kind === 'tried' ? [{ from: 0, to: 1, attempt: message.attempt }] : [],
                2,
              );
        for (const line of formatFindings(findings, PLAIN).split('\n')) {
          assertInvariant(sentenceProblem(line) === null, `a finding is no sentence: ${sentenceProblem(line)}`);
        }
      },
      isDocumented: () => false,
    };
  },
};
