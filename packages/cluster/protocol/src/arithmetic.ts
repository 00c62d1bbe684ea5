/**
 * Describes the settings in which two workers' floating-point arithmetic differs, which the deterministic mode does not
 * allow.
 *
 * @param lines - One worker's settings as `name: value`, from the field `arithmetic` of its `available` message.
 * @param others - The other worker's settings, in the same order.
 * @param locations - The phrases that follow each worker's value, such as `on host-a`.
 */
export function differingArithmetic(
  lines: readonly string[],
  others: readonly string[],
  locations: readonly [here: string, there: string],
): string[] {
  const [here, there] = locations;
  return lines.flatMap((line, index) => {
    const other = others[index] ?? '';
    return line === other ? [] : [`${line} ${here}, ${other.slice(other.indexOf(':') + 1).trimStart()} ${there}`];
  });
}
