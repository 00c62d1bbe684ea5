import { basename } from 'node:path';

/**
 * These are the line counts of the published benchmark lists, without headers. Nothing else would reveal a list that
 * was truncated at a line end. Sources: Song et al., CVPR 2016 (Stanford Online Products); Wei et al., CVPR 2018
 * (MSMT17); deepinsight/insightface recognition/_evaluation_/ijb/ijb_evals.py (IJB).
 */
const PUBLISHED_LINE_COUNTS: Readonly<Record<string, number>> = {
  'Ebay_train.txt': 59_551,
  'Ebay_test.txt': 60_502,
  'list_train.txt': 30_248,
  'list_val.txt': 2_373,
  'list_query.txt': 11_659,
  'list_gallery.txt': 82_161,
  'ijbb_template_pair_label.txt': 8_010_270,
  'ijbc_template_pair_label.txt': 15_658_489,
};

/** Warns if a list is shorter than the published one of that name. It is not an error, because users may shorten lists. */
export function shortListNotes(list: string, length: number): string[] {
  const name = basename(list);
  const published = PUBLISHED_LINE_COUNTS[name] ?? 0;
  // An empty list was emptied on purpose, or is rejected by its reader.
  if (length === 0 || length >= published) return [];
  const [actual, expected] = [length, published].map((count) => count.toLocaleString('en'));
  return [
    `${name} has ${actual} lines where the published list has ${expected}: it is truncated, unless you shortened it on purpose`,
  ];
}
