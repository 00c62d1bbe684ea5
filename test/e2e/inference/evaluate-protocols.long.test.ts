import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FACE_TEMPLATE } from '@circlet/data';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '../support/deadline.ts';
import { patternImage } from '../support/images.ts';
import { writeModel } from '../support/model.ts';
import { type Place, TEMPORARY, temporaryPlace } from '../support/place.ts';
import { circlet, circletInTerminal, type Ended, kill, type RunningProgram, untilAllGone } from '../support/program.ts';
import { complaintsIn } from '../support/runs.ts';

// Protocols on made-up sets in the layouts of theirs. All pictures of a person are the same to the byte, so that any network tells
// persons apart, and every score is known.

const place: Place = temporaryPlace();
const SIDE = 112; // which faces are aligned to

beforeAll(async () => {
  const recipe = place.recipe({ steps: 1 });
  writeFileSync(recipe, readFileSync(recipe, 'utf8').replace('[16, 16, 1]', `[${SIDE}, ${SIDE}, 1]`));
  await writeModel(join(place.path, 'run'), recipe, 5);
});

afterAll(() => place[Symbol.dispose]());

/** What `evaluate` prints; the last line has the scores. */
async function linesOf(...args: string[]): Promise<string[]> {
  await using program = circlet(['evaluate', '--model=run', '--json', ...args], { cwd: place.path });
  const { stdout, stderr, code } = await program.ended;
  expect({ stderr: complaintsIn(stderr), code }, stdout).toEqual({ stderr: '', code: 0 });
  return stdout.trimEnd().split('\n');
}

async function evaluate(...args: string[]): Promise<Readonly<Record<string, unknown>>> {
  return scoresIn(await linesOf(...args));
}

function scoresIn(printed: readonly string[]): Readonly<Record<string, unknown>> {
  return JSON.parse(printed.at(-1) ?? '') as Readonly<Record<string, unknown>>;
}

function write(files: Readonly<Record<string, string | Buffer>>): void {
  for (const [path, contents] of Object.entries(files)) {
    mkdirSync(dirname(join(place.path, path)), { recursive: true });
    writeFileSync(join(place.path, path), contents);
  }
}

const picture = (person: number): Buffer => patternImage(person, 0, SIDE, SIDE);
const lines = (rows: readonly (readonly (string | number)[])[], between = ' '): string =>
  rows.map((row) => `${row.join(between)}\n`).join('');

describe('IJB-C', () => {
  // Templates 1 to 4 are the gallery; 11 to 14 are probes of the same subjects, but 14 has the picture of the third.
  const templates = [1, 2, 3, 4, 11, 12, 13, 14];
  const shownBy = (template: number): number => (template === 14 ? 3 : template % 10);
  const subjects = (ofThem: readonly number[]): string =>
    lines([['TEMPLATE_ID', 'SUBJECT_ID'], ...ofThem.map((template) => [template, 100 + (template % 10)])], ',');

  beforeAll(() => {
    // A photograph and two frames of a video each.
    const images = templates.flatMap((template) => [1, 7, 7].map((medium) => ({ template, medium })));
    write({
      ...Object.fromEntries([1, 2, 3, 4].map((person) => [`IJBC/loose_crop/${person}.pgm`, picture(person)])),
      'IJBC/meta/ijbc_name_5pts_score.txt': lines(
        images.map(({ template }) => [`${shownBy(template)}.pgm`, ...FACE_TEMPLATE, 0.9]),
      ),
      'IJBC/meta/ijbc_face_tid_mid.txt': lines(
        images.map(({ template, medium }) => [`${shownBy(template)}.pgm`, template, medium]),
      ),
      'IJBC/meta/ijbc_template_pair_label.txt': lines([[1, 11, 1], [2, 12, 1], [3, 13, 1], [1, 12, 0], [4, 11, 0]]), // prettier-ignore
      'IJBC/meta/ijbc_1N_gallery_G1.csv': subjects([1, 2]),
      'IJBC/meta/ijbc_1N_gallery_G2.csv': subjects([3, 4]),
      'IJBC/meta/ijbc_1N_probe_mixed.csv': subjects([11, 12, 13, 14]),
    });
  });

  it('is verified 1:1 by its pairs of templates, prepared or not', async () => {
    const scores = await evaluate('--data=IJBC', '--protocol=templates', '--flip');
    expect(scores).toMatchObject({ images: 24, numTemplates: 8, numGenuine: 3, numImpostor: 2, rocAuc: 1 });
    await using program = circlet(['prepare', '--data=IJBC', '--out=prepared'], { cwd: place.path });
    expect(await program.ended).toMatchObject({ code: 0 });
    expect(await evaluate('--data=prepared', '--protocol=templates', '--flip')).toEqual(scores);
  });

  it('is identified 1:N: three of four probes find their subject first', async () => {
    const scores = await evaluate('--data=IJBC', '--protocol=identification', '--flip');
    expect(scores).toMatchObject({ numProbes: 4, numSubjects: 4, rank: { 1: 0.75, 5: 1, 10: 1 } });
  });
});

describe('MegaFace', () => {
  const megaface = ['--data=megaface', '--protocol=megaface'];

  beforeAll(() => {
    const probes = ['Ada', 'Bo'].flatMap((name) => [1, 2].map((number) => `${name}/${name}_${number}.pgm`));
    const distractors = [5, 6, 7].map((person) => `1/${person}@N0/${person}.pgm`);
    write({
      ...Object.fromEntries(
        probes.map((path) => [`megaface/facescrub_images/${path}`, picture(path.includes('Ada') ? 1 : 2)]),
      ),
      ...Object.fromEntries(distractors.map((path, index) => [`megaface/megaface_images/${path}`, picture(5 + index)])),
      'megaface/megaface_images/1/8@N0/broken.pgm': 'no image',
      'megaface/facescrub_lst': lines(probes.map((path) => [path])),
      'megaface/megaface_lst': lines([...distractors, '1/8@N0/broken.pgm'].map((path) => [path])),
    });
  });

  it('ranks mates before distractors, with one process or several', async () => {
    const scores = await evaluate(...megaface);
    expect(scores).toMatchObject({ rank1: 1, numProbes: 4, numDistractors: 3, numSearches: 4, numImpostor: 12 });
    expect(scores).toMatchObject({ skipped: 1 });
    const args = ['evaluate', '--model=run', '--json', ...megaface, '--workers=2'];
    await using program = circletInTerminal(args, 80, { cwd: place.path });
    const { stdout } = await program.ended;
    expect(scoresIn(stdout.trimEnd().split('\n'))).toEqual(scores);
    // Both embed the four probes, and one of them all four distractors.
    expect(stdout).toMatch(/█ {2}12\D+12\b/);
  });

  it.each<[string, (program: RunningProgram, part: number) => void, Partial<Ended>]>([
    [
      'a part that is killed',
      (_program, part) => kill(part),
      {
        code: 1,
        stderr: expect.stringMatching(/^.*\b2\b.*SIGKILL.*\n$/) as string,
      },
    ],
    ['Ctrl-C', ({ child }) => child.kill('SIGINT'), { code: 130, stderr: '' }],
  ])('leaves nothing behind after %s', async (_, end, expected) => {
    const args = ['evaluate', '--model=run', ...megaface, '--workers=2'];
    await using program = circlet(args, { cwd: place.path, env: { TMPDIR: join(place.path, TEMPORARY) } });
    const isSecond = ({ command }: { readonly command: string }): boolean => command.includes('--part=2/2');
    const all = await until(
      'the second part to start',
      program.processes,
      (alive) => {
        expect(program.child.exitCode, program.output).toBeNull();
        return alive.some(isSecond);
      },
      20,
    );
    end(program, all.find(isSecond)?.pid as number);
    expect(await program.ended).toMatchObject({ ...expected, stdout: '' });
    await untilAllGone(program);
    expect(place.files().filter((file) => file.includes('circlet-counts'))).toEqual([]);
  });

  it.each([
    ['--model=none', 'none'],
    ['--protocol=retrieval', '--protocol=megaface'],
    ['--merge=1.counts', '--merge'],
    ['--curve=none/curve.csv', '--curve'],
  ])('says in one sentence what is wrong with several processes and %s', async (flag, expected) => {
    const args = ['evaluate', '--model=run', ...megaface, '--workers=2', flag];
    await using program = circlet(args, { cwd: place.path });
    const { code, stdout, stderr } = await program.ended;
    expect([code, stdout, stderr.trimEnd().split('\n').length]).toEqual([2, '', 1]);
    expect(stderr).toContain(expected);
  });
});

it('CUHK03’s classic split is searched with one image of each person', async () => {
  const images = [1, 2, 3].flatMap((person) =>
    [1, 2].map((view) => ({ person, view, name: `1_00${person}_${view}_01.png` })),
  );
  const rows = images.map(({ person, view, name }) => [`elsewhere/images_labeled/${name}`, person, view - 1]);
  write({
    ...Object.fromEntries(images.map(({ person, name }) => [`cuhk03/images_labeled/${name}`, picture(person)])),
    'cuhk03/fourth.json': JSON.stringify([
      { train: rows.slice(4), query: rows.slice(0, 4), gallery: rows.slice(0, 4) },
    ]),
  });
  const data = ['--data=cuhk03/fourth.json', '--kind=cuhk03'];
  const scores = await evaluate(...data, '--protocol=re-identification', '--single-shot', '--ks=1');
  expect(scores).toMatchObject({ images: 4, cmc: { 1: 1 }, map: 1, numValidQueries: 4 });
  const { conventions } = await evaluate(...data, '--protocol=re-identification', '--ks=1');
  expect(scores['conventions'], 'the result names its convention').not.toEqual(conventions);
});

describe.concurrent('products', () => {
  // Three of each kind, all alike to the byte.
  const images = [1, 2, 3, 4].flatMap((product) => ['a', 'b', 'c'].map((view) => ({ product, view })));

  it('of Stanford Online Products are searched among all other images', async () => {
    const header = 'image_id class_id super_class_id path\n';
    const rows = images.map(({ product, view }, index) => [
      index + 1,
      product,
      1,
      `chair_final/${product}_${view}.png`,
    ]);
    write({
      ...Object.fromEntries(
        images.map(({ product, view }) => [`sop/chair_final/${product}_${view}.png`, picture(product)]),
      ),
      'sop/chair_final/9_a.png': picture(9),
      'sop/Ebay_train.txt': `${header}13 9 1 chair_final/9_a.png\n`,
      'sop/Ebay_test.txt': header + lines(rows),
    });
    const printed = await linesOf('--data=sop', '--ks=1,10,100,1000');
    // The lists are shorter than the published ones, and the output says so.
    expect(printed.join('\n')).toMatch(/Ebay_train\.txt.*\b1\b.*\n.*Ebay_test\.txt.*\b12\b/);
    expect(scoresIn(printed)).toMatchObject({ images: 12, recallAt1: 1, recallAt: { 1: 1, 10: 1, 100: 1, 1000: 1 } });
  });

  it('of In-Shop are searched in a separate gallery', async () => {
    const path = ({ product, view }: (typeof images)[number]): string =>
      `img/MEN/Shirts/id_0000000${product}/${view}.png`;
    const rows = images.map((image) => [path(image), `id_${image.product}`, image.view === 'a' ? 'query' : 'gallery']);
    // The customer's photograph of the fourth shows the third.
    const shows = ({ product, view }: (typeof images)[number]): number => (product === 4 && view === 'a' ? 3 : product);
    write({
      ...Object.fromEntries(images.map((image) => [`inshop/Img/${path(image)}`, picture(shows(image))])),
      'inshop/Eval/list_eval_partition.txt': `${rows.length}\nimage_name item_id evaluation_status\n${lines(rows)}`,
    });
    const scores = await evaluate('--data=inshop', '--ks=1,10,20');
    expect(scores).toMatchObject({ images: 12, recallAt1: 0.75, recallAt: { 1: 0.75, 10: 1, 20: 1 } });
  });
});
