/** `info` needs no action. */
export type Level = 'good' | 'info' | 'warning' | 'bad';

/** The result of one check. Warnings and errors always have a remedy. */
export type Finding = Untroubled | Trouble;

interface Told {
  /** A stable name for programs. */
  readonly check: string;
  readonly message: string;
  /** For programs. The names of numbers contain their unit. */
  readonly data?: Readonly<Record<string, unknown>>;
}

interface Untroubled extends Told {
  readonly level: 'good' | 'info';
  readonly remedy?: string;
}

export interface Trouble extends Told {
  readonly level: 'warning' | 'bad';
  readonly remedy: string;
}
