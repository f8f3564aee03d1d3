export const JSON_PATCH = 'application/json-patch+json';

/**
 * Serializes a value with the escapes of Go's `encoding/json`, as the API server does. The `test` of a JSON patch needs
 * them, because the API server compares strings in their JSON encoding.
 */
export function goJson(value: unknown): string {
  return JSON.stringify(value).replaceAll(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** The `test` of a JSON patch compares strings without decoding them, so a patch must use the API server's escapes. */
export function encodeBody(body: unknown, contentType: string | undefined): string {
  return contentType === JSON_PATCH ? goJson(body) : JSON.stringify(body);
}
