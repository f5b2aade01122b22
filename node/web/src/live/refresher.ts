import { pause } from '../api/transport';

const GAP_MS = 200;

/** Runs a task on request, one run at a time. Requests during a run cause one more run. */
export class Refresher {
  private readonly stopped = new AbortController();
  private isRunning = false;
  private isRequested = false;
  private timer?: ReturnType<typeof setTimeout>;

  /** `task` must not reject. It returns the time after which it wants to run again, even without a request. */
  constructor(
    private readonly task: (signal: AbortSignal) => Promise<number | undefined>,
    private readonly gapMs = GAP_MS,
  ) {
    const resume = (): void => {
      if (this.isRequested) this.request();
    };
    document.addEventListener('visibilitychange', resume, { signal: this.stopped.signal });
  }

  request(): void {
    this.isRequested = true;
    if (!this.isRunning) void this.run();
  }

  stop(): void {
    this.stopped.abort();
    clearTimeout(this.timer);
  }

  private async run(): Promise<void> {
    const { signal } = this.stopped;
    this.isRunning = true;
    while (this.isRequested && !signal.aborted && !document.hidden) {
      this.isRequested = false;
      clearTimeout(this.timer);
      const started = performance.now();
      const againMs = await this.task(signal);
      if (againMs !== undefined && !signal.aborted) this.timer = setTimeout(() => this.request(), againMs);
      // A slow node gets as much time for other work as this task took.
      await pause(Math.min(Math.max(this.gapMs, performance.now() - started), 3000), signal);
    }
    this.isRunning = false;
  }
}
