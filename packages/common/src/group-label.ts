// A group is a cluster of images that the user has not named yet. Its label has the form `group-N`.

export function groupLabel(number: number): string {
  return `group-${number}`;
}

/** Returns the highest group number plus one. Include former labels, so that a renamed group's number is not reused. */
export function nextGroupNumber(labels: readonly string[]): number {
  return 1 + labels.reduce((last, label) => Math.max(last, groupNumber(label) ?? 0), 0);
}

/** Returns the number of an unnamed group, or null for any other label. */
export function groupNumber(label: string): number | null {
  const [, digits] = /^group-([1-9]\d{0,8})$/.exec(label) ?? [];
  return digits === undefined ? null : Number(digits);
}
