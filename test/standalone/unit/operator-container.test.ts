import { describe, expect, it } from 'vitest';
import { containerOf } from '../../../src/client/identity.ts';

const UID = '0f0c6a1e-7b0a-4f0e-9d38-2b1f0a6f6a11';
const MOUNTS = `
1037 1022 0:52 / /proc rw,nosuid,nodev,noexec,relatime - proc proc rw
1048 1037 8:1 /var/lib/kubelet/pods/${UID}/etc-hosts /etc/hosts rw,relatime - ext4 /dev/sda1 rw
1049 1037 8:1 /var/lib/kubelet/pods/${UID}/containers/main-app/5f0e9a7c /dev/termination-log rw,relatime - ext4 /dev/sda1 rw
1050 1037 8:1 /var/lib/containerd/sandboxes/7f/hostname /etc/hostname rw,relatime - ext4 /dev/sda1 rw
`;

describe('detecting the container of a process', () => {
  it('reads the container name from the path of the termination-log mount, for any kubelet root directory', () => {
    expect(containerOf({}, MOUNTS, UID)).toBe('main-app');
    expect(containerOf({}, MOUNTS.replaceAll('/var/lib/kubelet', '/kubelet'), UID)).toBe(
      'main-app',
    );
  });

  it('returns undefined for the mounts of another Pod, or without mounts', () => {
    expect(containerOf({}, MOUNTS, '00000000-0000-0000-0000-000000000000')).toBeUndefined();
    expect(containerOf({}, '', UID)).toBeUndefined();
  });

  it('prefers the environment variable LEASEHOLD_CONTAINER to the mount table', () => {
    expect(containerOf({ LEASEHOLD_CONTAINER: 'other' }, MOUNTS, UID)).toBe('other');
  });
});
