// A group is a label that has no name yet. Grouping, training and the server's page all know it by this form.

export function groupLabel(number: number): string {
  return `group-${number}`;
}

/** Returns the number after the highest in some labels. Give the former ones too, so that a named group's number is not used again. */
export function nextGroupNumber(labels: readonly string[]): number {
  return 1 + labels.reduce((last, label) => Math.max(last, groupNumber(label) ?? 0), 0);
}

/** Returns the number of an unnamed group, or null for any other label. */
export function groupNumber(label: string): number | null {
  const [, digits] = /^group-([1-9]\d{0,8})$/.exec(label) ?? [];
  return digits === undefined ? null : Number(digits);
}
