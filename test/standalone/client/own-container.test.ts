import { describe, expect, it } from 'vitest';
import { ownContainer, type ContainerSignals } from '../../../src/client/own-container.ts';

const POD = { name: 'worker-0', uid: '0f0c6a1e-7b0a-4f0e-9d38-2b1f0a6f6a11' };
const OTHER_UID = '00000000-0000-0000-0000-000000000000';

function mountsOf(container: string, uid = POD.uid, root = '/var/lib/kubelet'): string {
  return `1037 1022 0:52 / /proc rw,nosuid,nodev,noexec,relatime - proc proc rw
1048 1037 8:1 ${root}/pods/${uid}/etc-hosts /etc/hosts rw,relatime - ext4 /dev/sda1 rw
1049 1037 8:1 ${root}/pods/${uid}/containers/${container}/5f0e9a7c /dev/termination-log rw,relatime - ext4 /dev/sda1 rw
`;
}

type Given = Partial<ContainerSignals>;
const NONE = { mounts: '', hostname: 'laptop', stated: undefined, tokenPodUid: POD.uid };
const locate = (given: Given, isForOthers = false) =>
  ownContainer(POD, { ...NONE, ...given }, isForOthers);
const mounts = mountsOf('main-app');
const foreign = mountsOf('main-app', OTHER_UID);

describe('the container of a process', () => {
  it.each<[string, Given]>([
    ['alone', { mounts }],
    ['if the kubelet has a disk of its own', { mounts: mountsOf('main-app', POD.uid, '') }],
    ['if LEASEHOLD_CONTAINER agrees', { mounts, stated: 'main-app' }],
    ['beside mounts of other Pods', { mounts: mountsOf('logs', OTHER_UID) + mounts }],
  ])("is verified by the kubelet's mount %s", (_, given) => {
    expect(locate(given)).toEqual({ container: 'main-app', isUnverified: false });
  });

  it.each<[string, Given, string | undefined]>([
    ['only LEASEHOLD_CONTAINER names it', { stated: 'main-app' }, 'main-app'],
    ['only the hostname shows the Pod', { hostname: POD.name }, undefined],
    ['the Pod has another uid on its node', { hostname: POD.name, mounts: foreign }, undefined],
  ])('is unverified if %s', (_, given, container) => {
    expect(locate(given)).toEqual({ container, isUnverified: true });
  });

  it.each<[string, Given, string]>([
    [
      'LEASEHOLD_CONTAINER contradicts the mount',
      { mounts, stated: 'logs' },
      'Remove the variable',
    ],
    ['the mounts name two containers', { mounts: mounts + mountsOf('logs') }, 'several containers'],
    ['it has only the token of the Pod', {}, 'set LEASEHOLD_CONTAINER'],
    ['it runs in another Pod', { mounts: foreign, stated: 'main-app' }, 'another Pod'],
    [
      'POD_UID contradicts the token',
      { tokenPodUid: OTHER_UID, stated: 'main-app' },
      'another Pod',
    ],
  ])('is unknown if %s', (_, given, text) => {
    const { problem, ...location } = locate(given);
    expect(location).toEqual({ container: '?', isUnverified: true });
    expect(problem).toContain(text);
  });

  it.each([
    ['web-v1.2-x1', 'web-v1-2-x1'],
    [`a.${'b'.repeat(60)}.c`, `a-${'b'.repeat(60)}`],
  ])('is unverified in vcluster, which gives Pod %s the hostname %s', (name, hostname) => {
    const signals = { ...NONE, mounts: foreign, hostname, stated: 'main-app' };
    expect(ownContainer({ ...POD, name }, signals, false)).toEqual({
      container: 'main-app',
      isUnverified: true,
    });
  });

  it.each<[string, Given, Given]>([
    ['remove hostname', { mounts: foreign, hostname: 'db' }, { hostname: POD.name }],
    ['give it the token of that Pod', { mounts: foreign }, { mounts }],
    ['Remove POD_NAME and POD_UID', { tokenPodUid: OTHER_UID }, { tokenPodUid: POD.uid }],
    ['Remove the hostPath volumes', { mounts: mounts + mountsOf('logs') }, { mounts }],
  ])('is known after the remedy: %s', (remedy, given, fixed) => {
    expect(locate({ stated: 'main-app', ...given }).problem).toContain(remedy);
    expect(locate({ stated: 'main-app', ...given, ...fixed }).container).toBe('main-app');
  });

  it('does not matter for a sidecar, but its Pod does', () => {
    expect(locate({ mounts, stated: 'logs' }, true)).toEqual({
      container: '*',
      isUnverified: false,
    });
    expect(locate({}, true).container).toBe('?');
  });

  it('causes no warning and no watch if the process names no Pod', () => {
    expect(ownContainer(undefined, { ...NONE, stated: 'logs' }, false)).toEqual({});
  });
});
