import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import type { Part } from '../../contract.ts';
import { reasonToSkip } from '../../core/build-index.ts';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { READER_VERSION, type ReaderOptions } from '../../core/reader-version.ts';
import { SkipLog } from '../../core/skipped-files.ts';
import { FormatError } from '../../errors.ts';
import { asDataError } from '../folder.ts';
import { listedDataset, type ListedImage } from '../listed.ts';

/** The split that each folder holds. `train` must come first, so that its persons are known in the others. */
const MARKET_FOLDERS: Readonly<Record<string, Part>> = {
  bounding_box_train: 'train',
  query: 'query',
  bounding_box_test: 'gallery',
};

/** fast-reid and torchreid expect the further gallery images of Market-1501+500k in this folder. */
const DISTRACTOR_FOLDER = 'images';

/**
 * Opens Market-1501, DukeMTMC-reID or another re-ID data set in their layout: the folders `bounding_box_train`, `query`
 * and `bounding_box_test`, with person and camera in each file name. Class names are like `train/0002` and `test/0001`,
 * but a number that occurs in both is one person, unless `withSplitsApart` separates them.
 * Junk (person −1) is skipped. Distractors (person 0) stay in the
 * gallery as the class `test/0000`. Source: JDAI-CV/fast-reid fastreid/data/datasets/market1501.py, dukemtmcreid.py.
 *
 * @throws FormatError for a missing folder or a name outside the scheme; DataUnreadableError, OutsideLinkError
 */
export function openMarket(path: string, options: LinkOptions & ReaderOptions, addsDistractors = false): ImageDataset {
  const { readerVersion = READER_VERSION } = options;
  const data = dataFolder(path, options);
  const name = basename(data.path);
  const images: ListedImage[] = [];
  let numJunk = 0;
  const skipLog = new SkipLog();
  const trainingPersons = new Set<number>();
  const folders = addsDistractors ? { ...MARKET_FOLDERS, [DISTRACTOR_FOLDER]: 'gallery' as const } : MARKET_FOLDERS;
  for (const [folder, part] of Object.entries(folders)) {
    for (const fileName of filesOf(path, data.pathOf(folder), folder)) {
      const reason = reasonToSkip(fileName, readerVersion);
      if (reason !== null) {
        skipLog.add(reason, `${folder}/${fileName}`);
        continue;
      }
      const parsed = /^(-?\d{1,9})_c(\d{1,3})/.exec(fileName);
      if (parsed === null) {
        const expected = `expected names such as 0002_c1s1_000451_03.jpg in ${folder}, got ${fileName}; --name-pattern reads other names`;
        throw new FormatError(path, 'a folder like Market-1501', expected);
      }
      const [person, camera] = [Number(parsed[1]), Number(parsed[2])];
      if (person === -1) {
        numJunk++;
        continue;
      }
      // Version 1 of the file-reading rules, which older runs keep, never merges a training and a test person.
      if (part === 'train' && readerVersion > 1) trainingPersons.add(person);
      const className = `${part === 'train' || trainingPersons.has(person) ? 'train' : 'test'}/${String(person).padStart(4, '0')}`;
      images.push({ id: `${folder}/${fileName}`, className, source: String(camera), part });
    }
  }
  const caveats = numJunk > 0 ? [`${name}: ${numJunk} junk images (person −1) are skipped`] : [];
  if (!addsDistractors && data.has(DISTRACTOR_FOLDER)) {
    caveats.push(
      `${name}: the folder ${DISTRACTOR_FOLDER} is not used. To add it to the gallery, as in Market-1501+500k, evaluate with --kind=market1501-500k`,
    );
  }
  const hasDistractors = images.some(({ className }) => className === 'test/0000');
  const notes = hasDistractors ? [`${name}: one of the classes holds the gallery's distractors (person 0)`] : [];
  return listedDataset({ path, folder: data, images, notes, caveats, numIgnored: numJunk, skipLog });
}

function filesOf(path: string, folder: string, name: string): string[] {
  try {
    return readdirSync(folder).sort();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw asDataError(folder, error);
    throw new FormatError(path, 'a folder like Market-1501', `it has no folder ${name}`, { cause: error });
  }
}
