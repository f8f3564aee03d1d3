interface Named {
  readonly namespace: string;
  readonly name: string;
}

/** Names a Pod in a message. Adds its namespace if the lock is in another one. */
export function podText(pod: Named, lockNamespace: string): string {
  return `Pod ${relativeName(pod, lockNamespace)}`;
}

/** Like {@link podText}, for a Job. */
export function jobText(job: Named, lockNamespace: string): string {
  return `Job ${relativeName(job, lockNamespace)}`;
}

function relativeName({ namespace, name }: Named, lockNamespace: string): string {
  return namespace === lockNamespace ? name : `${namespace}/${name}`;
}
