/**
 * An environment in which Node.js programs report Windows as their platform. Only `process.platform` changes: system
 * calls remain those of this machine.
 */
export const AS_ON_WINDOWS = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(
    "Object.defineProperty(process, 'platform', { value: 'win32' })",
  )}`,
};
