/** Like `Promise.try()` or an async function, but returns the task's own promise, and so allocates none. */
export function promiseOf<T>(task: () => T | PromiseLike<T>): Promise<T> {
  try {
    return Promise.resolve(task());
  } catch (error) {
    // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- a callback may throw any value
    return Promise.reject(error);
  }
}
