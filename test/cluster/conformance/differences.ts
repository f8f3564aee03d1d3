export interface Difference {
  /** The difference applies to all tested Kubernetes versions older than this version. Undefined means all versions. */
  readonly before?: string;
  /** The difference applies to this Kubernetes version and all newer ones. Undefined means all versions. */
  readonly since?: string;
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
 * Cases in which other kube-apiserver versions respond differently. The embedded server emulates the version that
 * harness/cluster/go.mod pins, on the newest etcd.
 */
export const DIFFERENCES: readonly Difference[] = [
  // The client recognizes this response by its kind, and reads nothing else from it.
  {
    since: '1.38',
    because: 'the Status of a deletion has a resourceVersion',
    cases: [
      'delete: removes the Lease',
      'delete: the name can be reused immediately',
      'delete: with the right uid and resourceVersion',
      'delete: with preconditions on a recreated Lease',
      'delete: dryRun',
      'delete: options with their kind',
      'delete: options of the group',
      'delete: no grace period',
      'delete: a grace period',
      'delete: a negative grace period',
      'delete: propagation Background',
      'delete: options in the body and in the query',
      'list: all pages are read at the same version',
      'list: exactly at a version',
      'watch: from a version',
      'watch: replays the changes since a version',
      'watch: without a version begins with the existing objects',
      'watch: one name',
      'watch: one name by the path of the object',
      'watch: by the legacy watch path',
      'watch: across namespaces',
      'watch: an object that starts and stops to match a label',
      'watch: continues from a DELETED event',
      'watch: two concurrent watches get the same events',
      'watch: as PartialObjectMetadata',
      'watch: all names but one',
      'event: delete',
      'config map: create, update, delete',
      'config map: watch',
    ],
  },
  // Only the operator removes a finalizer, and it ignores the version in the response.
  {
    since: '1.38',
    because: 'the write that removes the last finalizer returns the version of the deletion',
    cases: [
      'delete: a finalizer keeps the Lease until it is removed',
      'delete: a finalizer removed by PUT',
      'watch: a finalizer makes a deletion two events',
    ],
  },
  // The client recognizes a wrong uid by the field of the cause.
  {
    since: '1.38',
    because: 'it omits the value of an immutable field from the error',
    cases: [
      'update: deletionTimestamp',
      'update: deletionGracePeriodSeconds',
      'merge patch: of a recreated Lease',
      'merge patch: with another uid',
      'JSON patch: with another uid',
      'strategic patch: with a stale resourceVersion or another uid',
    ],
  },
  // The client decides by the status and the reason, which are the same.
  {
    since: '1.38',
    because: 'its error messages are worded differently',
    cases: [
      'create: of another kind',
      'create: of an apiVersion that does not exist',
      'create: of another group',
      'create: owner without a uid',
      'create: an empty owner reference',
      'update: of a missing Lease with a uid',
      'update: of a deleted Lease by its last version',
      'update: of a recreated Lease',
      'update: another uid',
      'update: another uid and a stale resourceVersion',
      'merge patch: another kind',
      'merge patch: another apiVersion',
      'delete: options of another kind',
      'review: SelfSubjectAccessReview without attributes',
    ],
  },
  // The only resourceVersion that the client sends with a GET is 0.
  {
    since: '1.38',
    because: 'it responds with 422 to a resourceVersion that it cannot parse',
    cases: ['get: by resourceVersion'],
  },
  // The client takes this for a missing object. With a wrong path in the server's URL, `connect` fails first.
  {
    since: '1.38',
    because: 'it responds with a Status to an unknown path',
    cases: ['path: unknown', 'path: unknown group'],
  },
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
