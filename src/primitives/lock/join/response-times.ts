import type { LeaseApi } from '../../../kube/lease/lease-api.ts';

/** A response is quick if it takes less than twice the lowest latency, plus this. */
const QUICK_MS = 50;
/** This limit is absolute, because a process that has started in a crowd has never seen an idle API server. */
const OVERLOAD_MS = 400;
/** The peak falls slowly. Otherwise a crowd would overload the API server again as soon as it has recovered. */
const PEAK_DECAY = 0.8;

/** What the responses to one waiter show about the load of the API server. */
export class ResponseTimes {
  readonly #api: Pick<LeaseApi, 'lowestLatencyMs'>;
  #lastMs = 0;
  #slowestMs = 0;
  #peakMs = 0;

  constructor(api: Pick<LeaseApi, 'lowestLatencyMs'>) {
    this.#api = api;
  }

  get lastMs(): number {
    return this.#lastMs;
  }

  /** The highest recent latency that two responses have reached. A single slow one may only have met a fault. */
  get peakMs(): number {
    return this.#peakMs;
  }

  get isQuick(): boolean {
    return this.#lastMs < 2 * this.#lowestMs + QUICK_MS;
  }

  /** Whether the network has caused most of each response time, so that the API server has capacity left. */
  get isNetworkBound(): boolean {
    return this.#slowestMs < 2 * this.#lowestMs;
  }

  get isOverloaded(): boolean {
    return this.#peakMs > OVERLOAD_MS;
  }

  record(roundTripMs: number): void {
    this.#peakMs = Math.max(this.#peakMs, Math.min(roundTripMs, this.#slowestMs));
    this.#slowestMs = Math.max(this.#slowestMs, roundTripMs);
    this.#lastMs = roundTripMs;
  }

  decay(): void {
    this.#peakMs *= PEAK_DECAY;
  }

  get #lowestMs(): number {
    return this.#api.lowestLatencyMs() ?? 0;
  }
}
