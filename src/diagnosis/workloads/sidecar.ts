import { list, objectAt, text, type Json } from '../../util/lenient-json.ts';
import { hasFinished } from './workload.ts';

export const SIDECAR_LABEL = 'leasehold.dev/sidecar';

/** Whether a Pod that is not ending has no sidecar. */
export function lacksSidecar(pod: Json): boolean {
  if ('deletionTimestamp' in objectAt(pod, 'metadata')) return false;
  if (hasFinished(objectAt(pod, 'status'))) return false;
  const { initContainers, containers } = objectAt(pod, 'spec');
  return ![...list(initContainers), ...list(containers)].some(isSidecar);
}

/** The chart's template `leasehold.hasSidecar` has the same rule. */
function isSidecar({ name, image, command, args }: Json): boolean {
  if (name === 'leasehold') return true;
  const words = [command, args].flat();
  return (
    words.includes('sidecar') && (words.includes('leasehold') || text(image).includes('leasehold'))
  );
}
