import { test } from 'vitest';
import { findDaemonlessBuilder } from '../../harness/image/builder.ts';
import { buildExamplesImage } from '../../harness/image/project.ts';
import { surroundings } from '../../harness/pods/surroundings.ts';

test('examples/Dockerfile builds on the image of leasehold', async () => {
  const { image } = await surroundings();
  await buildExamplesImage(await findDaemonlessBuilder(), 'leasehold.test/examples:e2e', image);
});
