export interface Difference {
  /** All API servers before this version that were tested answer so. All versions if undefined. */
  readonly before?: string;
  /** The one minor version before that which does not. */
  readonly except?: string;
  /** Only API servers on this storage answer so, such as `etcd-3.5`. Any storage if undefined. */
  readonly storage?: string;
  readonly because: string;
  /** Names of cases. */
  readonly cases: readonly string[];
}

/** Watches that begin with the initial state, and a bookmark after it. */
const INITIAL_EVENTS = [
  'watch: a label, from the initial state',
  'watch: initial events as Table',
  'watch: initial events end with a bookmark',
  'watch: initial events not older than a version',
  'watch: initial events of a Lease that is missing',
  'watch: initial events of one Lease',
  'watch: initial events that nobody asked for end with a bookmark',
  'watch: the same from version 0',
  'compaction: a watch with initial events from before the history',
];

/** Cases that other API servers answer otherwise. The embedded one copies the newest on the newest etcd. */
export const DIFFERENCES: readonly Difference[] = [
  {
    storage: 'etcd-3.5',
    because: 'it sends no initial events, as its etcd reports no progress',
    cases: [
      ...INITIAL_EVENTS,
      'list: at a version of the future',
      'watch: initial events not older than a version of the future',
    ],
  },
  {
    before: '1.37',
    because: 'it names a problem with the metadata of an update several times',
    cases: [
      'update: deletionTimestamp',
      'update: deletionGracePeriodSeconds',
      'update: wrong labels',
      'update: wrong annotations',
      'merge patch: with another uid',
      'merge patch: of a Lease that was made again',
      'merge patch: a wrong label',
      'merge patch: annotations beyond the limit',
      'JSON patch: with another uid',
      'strategic patch: with a stale resourceVersion or another uid',
      'delete: no finalizer can be added to what is being deleted',
    ],
  },
  {
    before: '1.37',
    because: 'it does not say which owner is not complete',
    cases: ['create: owner without a uid', 'create: owner without anything'],
  },
  {
    before: '1.37',
    because: 'it says where the JSON of a patch is wrong',
    cases: [
      'merge patch: that is no JSON',
      'merge patch: that is empty',
      'JSON patch: that is no JSON',
      'JSON patch: that is empty',
      'strategic patch: that is no JSON',
    ],
  },
  {
    before: '1.37',
    because: 'it names another field',
    cases: ['review: may I, about nothing'],
  },
  {
    before: '1.36',
    because: 'it refuses the name of a Service that begins with a digit',
    cases: ['service: names and ports that cannot be'],
  },
  {
    before: '1.35',
    because: 'its messages have other words',
    cases: [
      'create: finalizer that is no name',
      'create: label key of 64 characters',
      'create: label key with two slashes',
      'create: label value of 64 characters',
      'create: of an apiVersion that does not exist',
      'create: of another group',
      'create: of another kind',
      'list: label selector with a bad key',
      'merge patch: another apiVersion',
      'merge patch: another kind',
      'namespace: names that cannot be',
    ],
  },
  {
    before: '1.34',
    because: 'its messages have other words',
    cases: [
      'JSON patch: of the whole',
      'create: dryRun of an unknown kind',
      'create: owner that is the controller, twice',
      'delete: a dryRun that does not exist',
      'merge patch: with a resourceVersion of 0',
      'merge patch: with an empty resourceVersion',
      'merge patch: with no resourceVersion',
      'update: a resourceVersion of 0',
      'update: without a resourceVersion',
      'watch: a refused write is no event',
    ],
  },
  {
    before: '1.32',
    because: 'its messages have other words',
    cases: ['create: annotations of 262145 bytes', 'create: under a field manager that is no name'],
  },
  {
    before: '1.35',
    because: 'it answers 500 to what it cannot read',
    cases: [
      'delete: options of another kind',
      'delete: options that are a list',
      'delete: options that are no JSON',
    ],
  },
  {
    before: '1.34',
    because: 'it answers 500 to what it cannot read',
    cases: ['list: at a version of the future'],
  },
  {
    before: '1.33',
    because: 'it answers 500 to what it cannot read',
    cases: ['list: resourceVersion that is no number'],
  },
  {
    before: '1.34',
    except: '1.32',
    because: 'it sends no initial events, but for the feature gate WatchList',
    cases: [
      ...INITIAL_EVENTS,
      'watch: initial events not older than a version of the future',
      'watch: no initial events',
      'watch: resourceVersionMatch Exact',
      'watch: sendInitialEvents that is no boolean',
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
    because: 'it takes a watch with a continue token',
    cases: ['watch: a continue token'],
  },
  {
    before: '1.33',
    because: 'its Pods have no generation',
    cases: [
      'pod: a watch by its phase',
      'pod: an unconditional update',
      'pod: by field selectors',
      'pod: create and get',
      'pod: deletion of one on a node waits for the kubelet',
      'pod: deletion of one on no node',
      'pod: deletion of one that has ended',
      'pod: deletion with its own grace period',
      'pod: deletion with preconditions',
      'pod: labels and annotations by patch',
      'pod: owns a Lease',
      'pod: the status subresource',
    ],
  },
  {
    before: '1.33',
    because: 'it emulates no other version',
    cases: ['version: the fields of /version'],
  },
  {
    before: '1.31',
    because: 'it does not know the strategy of a Lease and its preferred holder',
    cases: ['spec: preferred holder', 'spec: strategy', 'spec: strategy and preferred holder'],
  },
];
