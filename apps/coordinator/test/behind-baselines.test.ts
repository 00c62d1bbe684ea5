import { expect, it } from 'vitest';
import { behindBaselines } from '../src/cluster/output/behind-baselines.ts';

const scored = (recallAt1: number, mapAtR: number) => ({ recallAt1, mapAtR });
const run = { scores: scored(0.5, 0.3), rawPixels: scored(0.3, 0.1), modelStep: 100 };
const margins = { scores: scored(0.04, 0.01), pretrained: scored(0.05, 0.01), rawPixels: scored(0.1, 0.01) };

it.each<[string, object, RegExp[]]>([
  ['a good model', { pretrained: scored(0.4, 0.2) }, []],
  ['a model without scores', { scores: null }, []],
  ['a model without baselines', { rawPixels: null }, []],
  ['a difference that the table does not show', { rawPixels: scored(0.5002, 0.1) }, []],
  [
    'better pixels',
    { rawPixels: scored(0.6, 0.1) },
    [/raw pixels.* in Recall@1 \(0.500 against 0.600\)\..*circlet train/],
  ],
  [
    'a slight lead',
    { scores: scored(0.23, 0.07), rawPixels: scored(0.22, 0.05) },
    [/not clearly better.*circlet train/],
  ],
  ['a lead within the interval', { margins, rawPixels: scored(0.42, 0.3) }, [/not clearly better/]],
  ['a small lead near the top', { scores: scored(0.99, 0.9), rawPixels: scored(0.97, 0.9) }, []],
  ['a manifold lead near the bottom', { scores: scored(0.04, 0.02), rawPixels: scored(0.005, 0.002) }, []],
  ['two perfect scores', { scores: scored(1, 1), rawPixels: scored(1, 1) }, []],
  [
    'a poor result of train',
    { rawPixels: scored(0.5, 0.3), candidates: [{ name: 'pretrained' }] },
    [/^(?!.*circlet train).*--pretrained/],
  ],
  [
    'a better start',
    { pretrained: scored(0.4, 0.4) },
    [/started from in mAP@R \(0.300 against 0.400\).*using that model/],
  ],
  ['leads within the intervals', { margins, pretrained: scored(0.53, 0.31), rawPixels: scored(0.6, 0.1) }, []],
  [
    'a lead beyond them',
    { margins, pretrained: scored(0.6, 0.31) },
    [/in Recall@1 \(0.50 ± 0.04 against 0.60 ± 0.05\)\./],
  ],
  ['both', { pretrained: scored(0.7, 0.4), rawPixels: scored(0.6, 0.4) }, [/started from/, /raw pixels/]],
  ['a start that has competed', { pretrained: scored(0.6, 0), candidates: [{ name: 'pretrained' }] }, [/chose it\.$/]],
  ['a run that kept its start', { pretrained: scored(0.6, 0), modelStep: 0 }, []],
])('remarks on %s', (_, fields, remarks) => {
  expect(behindBaselines({ ...run, ...fields })).toEqual(
    remarks.map((remark): unknown => expect.stringMatching(remark)),
  );
});
