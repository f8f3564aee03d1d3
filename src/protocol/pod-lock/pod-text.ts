/** Names a Pod in a message. Adds its namespace if the lock is in another one. */
export function podText(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  lockNamespace: string,
): string {
  return `Pod ${namespace === lockNamespace ? '' : `${namespace}/`}${name}`;
}
