// A group is a label that has no name yet. Grouping, training and the server's page all know it by this form.

export function groupLabel(number: number): string {
  return `group-${number}`;
}

/** Returns the number of an unnamed group, or null for any other label. */
export function groupNumber(label: string): number | null {
  const [, digits] = /^group-([1-9]\d{0,8})$/.exec(label) ?? [];
  return digits === undefined ? null : Number(digits);
}
