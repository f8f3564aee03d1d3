/** Matches printable ASCII. Nearly all names match, and need no escaping. */
const PLAIN = /^[\x20-\x7e]*$/;

/** The group matches a zero-width joiner inside an emoji, which is visible by its effect. */
const UNPRINTABLE =
  /((?<=\p{Extended_Pictographic}(?:\p{Emoji_Modifier}|\u{fe0f})?)\u{200d}(?=\p{Extended_Pictographic}))|[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

/** Escapes characters that would control a terminal or change the text direction. Names may contain any character. */
export function printable(text: string): string {
  if (PLAIN.test(text)) return text;
  return text.replace(
    UNPRINTABLE,
    (character, joiner: string | undefined) =>
      joiner ?? `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`,
  );
}

/** Joins the lines of an error message, which may quote another program, and escapes the other control characters. */
export function oneLine(message: string): string {
  if (PLAIN.test(message)) return message;
  // A pattern such as `\s*\n\s*` would take quadratic time on a long run of spaces.
  return printable(message.replace(/\s+/g, (blanks) => (blanks.includes('\n') ? ' ' : blanks)));
}
