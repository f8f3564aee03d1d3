const ignore = (): void => undefined;

/** Turns off the process warnings of a client. */
export const SILENT_LOGGER = { debug: ignore, info: ignore, warn: ignore, error: ignore };
