import type { Advice } from '../../admin/output/advice.ts';
import type { Invocation } from '../../cli-runtime/output/command-line.ts';
import type { TerraformLock } from '../../protocol/terraform-lock.ts';
import type { DeadlockView, EntryView, EventView, View } from '../../inspect/views.ts';

/** What the server of `leasehold dashboard` and its page tell each other. Times are milliseconds since the epoch. */

/** `bad`: nothing goes on. `warn`: somebody should look. `good`: it works. `quiet`: nobody uses it. */
export type Tone = 'bad' | 'warn' | 'good' | 'quiet';

/** In the order in which the page offers them, with its words for one and for all of them. */
export const KINDS = {
  lock: ['lock', 'Locks'],
  election: ['election', 'Elections'],
  job: ['job', 'Jobs'],
  shards: ['shards', 'Shards'],
  server: ['lock server', 'Lock servers'],
  served: ['lock on a server', 'Locks on servers'],
  terraform: ['Terraform state', 'Terraform'],
  state: ['shared state', 'Shared state'],
  process: ['process', 'Processes'],
} as const;

export type Kind = keyof typeof KINDS;

/** Undefined if there is no such kind. */
export function kindNamed(word: string | undefined): Kind | undefined {
  return (Object.keys(KINDS) as Kind[]).find((kind) => kind === word);
}

export interface SubjectId {
  readonly kind: Kind;
  readonly namespace: string;
  readonly lease: string;
}

/** What has a page of its own. */
export interface Subject extends SubjectId {
  /** The name that applications use. */
  readonly name: string;
}

/** One line of the list. */
export interface Row extends Subject {
  readonly state: string;
  readonly tone: Tone;
  /** Who holds, leads, runs or serves. */
  readonly who: string;
  readonly since: number | null;
  readonly waiting: number;
  /** Of a lock: since when the first of its waiters waits. */
  readonly waitsSince?: number | undefined;
  /** What else a search finds it by: sessions, Pods and attempts. */
  readonly words: string;
  /** What frees it, for a terminal. */
  readonly command?: string;
  /** A lock that nobody has used for a while. Only a search shows it. */
  readonly isPast?: true;
}

/** One line of what needs attention. */
export interface Trouble extends Subject {
  /** Of this trouble, as long as it lasts. */
  readonly id: string;
  readonly tone: Tone;
  readonly state: string;
  /** All locks of a deadlock. The trouble is about the first one. */
  readonly locks?: readonly Subject[];
  readonly since: number | null;
  readonly sentence: string;
  /** The way to mend it, for a terminal. */
  readonly remedy: string;
  readonly affected: string;
  readonly action?: ActionChoice;
  /** The whole remedy, if it is a command. */
  readonly command?: string;
}

export type Repair =
  'ask' | 'take' | 'revoke' | 'resign' | 'pause' | 'resume' | 'trigger' | 'resize' | 'delete-pod';

/** Something that a person can do, as a button. */
export interface Action {
  readonly repair: Repair;
  readonly label: string;
  readonly namespace: string;
  /** The lock, election, job, session or Pod. */
  readonly target: string;
  readonly attempt?: string;
  /** The lock that the Pod holds for too long. If it does not hold it any more, it is not deleted. */
  readonly lock?: string;
  /** In a deadlock: the lock that the Pod waits for. If it does not wait for it any more, it is not deleted. */
  readonly waitsFor?: string;
  /** In a deadlock: all Pods that could be deleted, this one first. */
  readonly choices?: readonly Choice[];
  /** Whether it belongs behind "more". */
  readonly isLast?: true;
}

/** One of several Pods, of which one has to go. */
export interface Choice extends Required<Pick<Action, 'target' | 'lock' | 'waitsFor'>> {
  /** Since when it waits. */
  readonly since: number;
}

/** The state of the connection to the API server. */
export interface Link {
  readonly works: boolean;
  /** Since when it does not. */
  readonly since: number | null;
  readonly why: string;
  /** Whether the credentials are the reason. */
  readonly needsLogin?: boolean;
}

/** Of the Leases. The first one has everything, the next ones what has changed. */
export interface News {
  /** The clock of the API server. */
  readonly at: number;
  readonly link: Link;
  readonly isAll: boolean;
  readonly rows: readonly Row[];
  /** Keys of rows that are gone. */
  readonly gone: readonly string[];
  /** Keys of rows whose page has changed. */
  readonly touched: readonly string[];
}

/** Who held a lock or led, from when until when. */
export interface Span {
  readonly who: string;
  readonly since: number | null;
  /** Null as long as it goes on. */
  readonly until: number | null;
  /** How it ended: `handed over`, `released`, `lost`, and why. */
  readonly ending: string;
  readonly tone: Tone;
  readonly waitedSeconds: number | null;
}

export interface ActionChoice extends Action {
  /** What is missing, if this user may not do it. */
  readonly forbidden?: string;
}

/** The page of one subject. */
export interface Page {
  readonly subject: Subject;
  /** Undefined if its Lease is gone. Then only the timeline tells of it. */
  readonly view?: View | undefined;
  /** Of a locked state of Terraform or OpenTofu. */
  readonly terraform?: TerraformLock & { readonly command: string };
  /** Of a lock server. */
  readonly pods?: ServicePods | undefined;
  /** Of a lock that a lock server has. */
  readonly served?: Served;
  readonly spans: readonly Span[];
  readonly advice: readonly Advice[];
  readonly deadlock?: DeadlockView | undefined;
  /** The next ones of a job: milliseconds since the epoch. */
  readonly ticks: readonly number[];
  /** Each by its number, with who has it. */
  readonly shards: readonly Row[];
  readonly actions: readonly ActionChoice[];
}

/** A lock of a lock server has no Lease. In its {@link Subject}, that is `SERVER/LOCK`, each part encoded as in an address. */
export interface Served {
  /** Undefined if nobody uses it, or its server cannot be asked. */
  readonly row?: Row;
  /** Why the server cannot be asked. */
  readonly problem?: string;
}

/** The locks in lock servers that a search finds. */
export interface Found {
  readonly rows: readonly Row[];
  /** Of those servers that cannot be asked. */
  readonly problems: readonly string[];
}

/** The locks of one lock server. */
export interface Inside {
  /** The first ones by name. */
  readonly rows: readonly Row[];
  readonly total: number;
  /** Parts that recover from the crash of a server, and when all of them have done so at the latest. */
  readonly recovering: { readonly parts: number; readonly until: number | null } | null;
  readonly problem?: string;
}

/** What the cluster tells of the Pods of a lock server. */
export interface ServicePods {
  /** Null if that cannot be read. */
  readonly expected: number | null;
  /** The last one that has ended, if a Pod still tells of it. */
  readonly ended: { readonly pod: string; readonly why: string; readonly at: number | null } | null;
  /** One that does not start. */
  readonly stuck: { readonly pod: string; readonly why: string } | null;
}

/** What takes more requests, and is read once. */
export interface Surroundings {
  /** Null if they cannot be read. */
  readonly events: readonly EventView[] | null;
  readonly nodes: Readonly<Record<string, string>>;
  /** The annotations of holders that cannot be read, and who wrote them. */
  readonly damage: readonly Damage[];
}

export interface Damage {
  readonly attempt: string;
  readonly text: string;
  readonly by: string | null;
  readonly at: number | null;
}

/** What a dialog shows before a repair. */
export interface Question {
  /** Undefined if the repair has ended without a question. */
  readonly id?: string;
  readonly facts: readonly (readonly [name: string, text: string])[];
  readonly said: readonly string[];
  /** Whether two processes may work at once. Undefined if it is about no lock. */
  readonly risk?: Risk | undefined;
  /** What should be done first. */
  readonly first?: ActionChoice | undefined;
}

export interface Risk {
  /** `bad` if two processes may work at once. */
  readonly tone: Tone;
  readonly text: string;
}

export interface Outcome {
  readonly isDone: boolean;
  readonly said: readonly string[];
  readonly watch?: Watch | undefined;
}

/** Holders that still had the lock after the repair. The page looks until they have released it. */
export interface Watch {
  readonly lock: SubjectId;
  readonly attempts: readonly string[];
  /** What is true until then. */
  readonly text: string;
  readonly next: readonly ActionChoice[];
}

/** What the page knows from the beginning. */
export interface Setting {
  /** Where the configuration comes from. */
  readonly cluster: string;
  /** Host and port of the API server. */
  readonly server: string;
  /** Null until it is known. */
  readonly user: string | null;
  /** For the commands that the page builds. Has the context, if a kubeconfig is used. */
  readonly invocation: Invocation;
  /** Null: all that the user may read. */
  readonly namespace: string | null;
  readonly isNamespaceMissing: boolean;
  readonly isReadOnly: boolean;
}

/** One message of the stream to the page: what has changed, and at first all of it. */
export interface Message {
  readonly setting?: Setting;
  readonly news?: News;
  readonly troubles?: readonly Trouble[] | undefined;
  readonly panel?: Panel;
}

/**
 * What a program can add to the start view of the dashboard that it serves, with words and buttons of its own: `npm run demo`
 * has its workers there. `leasehold dashboard` adds nothing.
 */
export interface Panel {
  readonly title: string;
  readonly text: string;
  /** What to look at or to do next. */
  readonly hint: string;
  readonly groups: readonly Group[];
  /** The latest first. */
  readonly happened: readonly Happening[];
}

export interface Group {
  readonly title: string;
  readonly text: string;
  readonly cards: readonly Card[];
}

/** Texts that are empty are left out. */
export interface Card {
  readonly name: string;
  readonly tone: Tone;
  readonly state: string;
  readonly figure: string;
  readonly text: string;
  readonly buttons: readonly PanelButton[];
}

export interface PanelButton {
  readonly label: string;
  /** What the program is told when it is pressed. */
  readonly act: string;
  readonly isDisabled: boolean;
}

export interface Happening {
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly tone: Tone;
  readonly text: string;
}

export function keyOf({ kind, namespace, lease }: SubjectId): string {
  return `${kind}/${namespace}/${lease}`;
}

/** How people know a process: by its Pod, if it has one. */
export function nameOfProcess({
  pod,
  process,
  session,
}: Pick<EntryView, 'pod' | 'process' | 'session'>): string {
  return pod ?? process ?? session;
}

/** A time of a view. Null if there is none. */
export function momentOf(text: string | null | undefined): number | null {
  const moment = Date.parse(text ?? '');
  return Number.isNaN(moment) ? null : moment;
}
