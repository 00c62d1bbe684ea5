/** A stream of numbers that depends on the seed alone: the same on every worker, platform and Node version. */
export interface RandomStream {
  /** Returns a uniform number in the open interval (0, 1), with 32 random bits. */
  uniform(): number;
  /** Returns a standard normal number, which uses up one uniform number. */
  normal(): number;
}

/**
 * Creates sfc32, the "small fast chaotic" generator of C. Doty-Humphrey (PractRand). Its 128 bits of state include a
 * counter, so the period is at least 2^32 for every seed. As in the original, the first 12 numbers are dropped.
 *
 * @param seed A safe integer. Its low and high 32 bits become two words of the state.
 */
export function randomStream(seed: number): RandomStream {
  // The state is a typed array, because V8 would allocate a heap number for each 32-bit write to a captured variable.
  const state = Int32Array.of(0, seed, Math.floor(seed / 2 ** 32), 1);
  const next = (): number => {
    const [a, b, c, counter] = [state[0] as number, state[1] as number, state[2] as number, state[3] as number];
    const sum = (((a + b) | 0) + counter) | 0;
    state[0] = b ^ (b >>> 9);
    state[1] = c + (c << 3);
    state[2] = ((c << 21) | (c >>> 11)) + sum;
    state[3] = counter + 1;
    return sum >>> 0;
  };
  for (let drawn = 0; drawn < 12; drawn += 1) next();
  const uniform = (): number => (next() + 0.5) / 2 ** 32;
  return { uniform, normal: () => normalQuantile(uniform()) };
}

/**
 * The quantile of the standard normal distribution by Wichura's algorithm AS 241 (PPND16, Applied Statistics 37, 1988);
 * relative error about 1e-16. Preferred to Box–Muller because sine and cosine differ in their last bit between
 * versions of V8, which would give workers different weights.
 * @param p in (0, 1)
 */
export function normalQuantile(p: number): number {
  const q = p - 0.5;
  if (Math.abs(q) <= 0.425) return centre(q, 0.180625 - q * q); // 0.425² − q²
  const r = Math.sqrt(-Math.log(q < 0 ? p : 1 - p));
  const tail = r <= 5 ? middle(r - 1.6) : far(r - 5);
  return q < 0 ? -tail : tail;
}

// prettier-ignore
function centre(q: number, r: number): number {
  return (
    (q * polynomial(r, 3.387132872796366608, 1.3314166789178437745e2, 1.9715909503065514427e3, 1.3731693765509461125e4,
      4.5921953931549871457e4, 6.7265770927008700853e4, 3.3430575583588128105e4, 2.5090809287301226727e3)) /
    polynomial(r, 1, 4.2313330701600911252e1, 6.871870074920579083e2, 5.3941960214247511077e3, 2.1213794301586595867e4,
      3.930789580009271061e4, 2.8729085735721942674e4, 5.226495278852545925e3)
  );
}

// prettier-ignore
function middle(r: number): number {
  return (
    polynomial(r, 1.42343711074968357734, 4.6303378461565452959, 5.7694972214606914055, 3.64784832476320460504,
      1.27045825245236838258, 2.4178072517745061177e-1, 2.27238449892691845833e-2, 7.7454501427834140764e-4) /
    polynomial(r, 1, 2.05319162663775882187, 1.6763848301838038494, 6.8976733498510000455e-1, 1.4810397642748007459e-1,
      1.51986665636164571966e-2, 5.475938084995344946e-4, 1.05075007164441684324e-9)
  );
}

// prettier-ignore
function far(r: number): number {
  return (
    polynomial(r, 6.6579046435011037772, 5.4637849111641143699, 1.7848265399172913358, 2.9656057182850489123e-1,
      2.6532189526576123093e-2, 1.2426609473880784386e-3, 2.71155556874348757815e-5, 2.01033439929228813265e-7) /
    polynomial(r, 1, 5.9983220655588793769e-1, 1.3692988092273580531e-1, 1.48753612908506148525e-2, 7.868691311456132591e-4,
      1.8463183175100546818e-5, 1.4215117583164458887e-7, 2.04426310338993978564e-15)
  );
}

/** Evaluates a + b·x + … + h·x⁷. It avoids loops and arrays, because a network has up to 100 million initial values. */
// prettier-ignore
function polynomial(
  x: number, a: number, b: number, c: number, d: number, e: number, f: number, g: number, h: number,
): number {
  return ((((((h * x + g) * x + f) * x + e) * x + d) * x + c) * x + b) * x + a;
}
