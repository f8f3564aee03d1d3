export interface Difference {
  /** The difference applies to all tested Kubernetes versions older than this version. Undefined means all versions. */
  readonly before?: string;
  /** A minor version that is older than `before`, but does not have the difference. */
  readonly except?: string;
  /** The difference applies only to this storage backend, such as `etcd-3.5`. Undefined means all backends. */
  readonly storage?: string;
  readonly because: string;
  /** The names of the conformance cases that show the difference. */
  readonly cases: readonly string[];
}

/** The cases that use `sendInitialEvents`: the watch first delivers the current objects and then a bookmark. */
const INITIAL_EVENTS = [
  'watch: a label, from the initial state',
  'watch: initial events as Table',
  'watch: initial events end with a bookmark',
  'watch: initial events not older than a version',
  'watch: initial events of a Lease that is missing',
  'watch: initial events of one Lease',
  'watch: implicit initial events end with a bookmark',
  'watch: implicit initial events from version 0 end with a bookmark',
  'compaction: a watch with initial events from a compacted version',
];

/**
 * Cases in which other kube-apiserver versions respond differently. The embedded server emulates the newest version on
 * the newest etcd.
 */
export const DIFFERENCES: readonly Difference[] = [
  {
    storage: 'etcd-3.5',
    because: 'it sends no initial events, because its etcd lacks progress notifications',
    cases: [
      ...INITIAL_EVENTS,
      'list: at a future version',
      'watch: initial events not older than a future version',
    ],
  },
  {
    before: '1.37',
    because: 'it reports a metadata error of an update several times',
    cases: [
      'update: deletionTimestamp',
      'update: deletionGracePeriodSeconds',
      'update: invalid labels',
      'update: invalid annotations',
      'merge patch: with another uid',
      'merge patch: of a recreated Lease',
      'merge patch: an invalid label',
      'merge patch: annotations beyond the limit',
      'JSON patch: with another uid',
      'strategic patch: with a stale resourceVersion or another uid',
      'delete: no finalizer can be added to a terminating Lease',
    ],
  },
  {
    before: '1.37',
    because: 'it omits the index of the incomplete owner reference',
    cases: ['create: owner without a uid', 'create: an empty owner reference'],
  },
  {
    before: '1.37',
    because: 'it reports the details of a JSON syntax error in a patch',
    cases: [
      'merge patch: that is invalid JSON',
      'merge patch: that is empty',
      'JSON patch: that is invalid JSON',
      'JSON patch: that is empty',
      'strategic patch: that is invalid JSON',
    ],
  },
  {
    before: '1.37',
    because: 'it reports a different field',
    cases: ['review: SelfSubjectAccessReview without attributes'],
  },
  {
    before: '1.36',
    because: 'it rejects Service names that begin with a digit',
    cases: ['service: invalid names and ports'],
  },
  {
    before: '1.35',
    because: 'its error messages are worded differently',
    cases: [
      'create: an invalid finalizer name',
      'create: label key of 64 characters',
      'create: label key with two slashes',
      'create: label value of 64 characters',
      'create: of an apiVersion that does not exist',
      'create: of another group',
      'create: of another kind',
      'list: label selector with a bad key',
      'merge patch: another apiVersion',
      'merge patch: another kind',
      'namespace: invalid names',
    ],
  },
  {
    before: '1.34',
    because: 'its error messages are worded differently',
    cases: [
      'JSON patch: of the whole document',
      'create: an invalid dryRun value',
      'create: two controller owner references',
      'delete: an invalid dryRun value',
      'merge patch: with a resourceVersion of 0',
      'merge patch: with an empty resourceVersion',
      'merge patch: with no resourceVersion',
      'update: a resourceVersion of 0',
      'update: without a resourceVersion',
      'watch: a rejected write produces no event',
    ],
  },
  {
    before: '1.32',
    because: 'its error messages are worded differently',
    cases: [
      'create: annotations of 262145 bytes',
      'create: with a field manager name that is too long',
    ],
  },
  {
    before: '1.35',
    because: 'it responds with 500 to input that it cannot parse',
    cases: [
      'delete: options of another kind',
      'delete: options that are a list',
      'delete: options that are invalid JSON',
    ],
  },
  {
    before: '1.34',
    because: 'it responds with 500 to input that it cannot parse',
    cases: ['list: at a future version'],
  },
  {
    before: '1.33',
    because: 'it responds with 500 to input that it cannot parse',
    cases: ['list: resourceVersion that is not a number'],
  },
  {
    before: '1.34',
    except: '1.32',
    because: 'it sends initial events only with the feature gate WatchList',
    cases: [
      ...INITIAL_EVENTS,
      'watch: initial events not older than a future version',
      'watch: no initial events',
      'watch: resourceVersionMatch Exact',
      'watch: sendInitialEvents that is not a boolean',
      'watch: sendInitialEvents without a match',
      'watch: sendInitialEvents without bookmarks',
    ],
  },
  {
    before: '1.34',
    because: 'its bookmarks have a creationTimestamp',
    cases: [...INITIAL_EVENTS, 'watch: a bookmark before the end'],
  },
  {
    before: '1.34',
    except: '1.32',
    because: 'it accepts a watch with a continue token',
    cases: ['watch: a continue token'],
  },
  {
    before: '1.33',
    because: 'its Pods have no generation',
    cases: [
      'pod: a watch with a selector on status.phase',
      'pod: an unconditional update',
      'pod: by field selectors',
      'pod: create and get',
      'pod: deletion of a scheduled Pod waits for the kubelet',
      'pod: deletion of an unscheduled Pod',
      'pod: deletion of a completed Pod',
      'pod: deletion with its own grace period',
      'pod: deletion with preconditions',
      'pod: labels and annotations by patch',
      'pod: owns a Lease',
      'pod: the status subresource',
    ],
  },
  {
    before: '1.33',
    because: 'it has no emulation version',
    cases: ['version: the fields of /version'],
  },
  {
    before: '1.31',
    because: 'its Leases have no strategy and preferredHolder fields',
    cases: ['spec: preferred holder', 'spec: strategy', 'spec: strategy and preferred holder'],
  },
];
