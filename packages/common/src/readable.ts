/**
 * Makes untrusted text safe to quote in a message. Control characters and changes of direction become escapes, and the middle of a long
 * text is left out.
 */
export function readable(text: string, mostCharacters: number): string {
  const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  // Before escapes, so that little has to be looked through, and behind them, since they are longer.
  const plain = shortened(text, mostCharacters).replaceAll(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, escaped);
  return shortened(plain, mostCharacters);
}

function shortened(text: string, mostCharacters: number): string {
  const half = Math.floor(mostCharacters / 2) - 2;
  return text.length <= mostCharacters ? text : `${text.slice(0, half)} … ${text.slice(-half)}`;
}
