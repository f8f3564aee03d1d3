const MAX_HOSTNAME_LENGTH = 63;

/** Returns the hostname of a Pod that sets none: its name, as the kubelet truncates it. */
export function defaultHostname(podName: string): string {
  return podName.slice(0, MAX_HOSTNAME_LENGTH).replace(/[-.]+$/, '');
}
