import { remoteCell } from './remote';
import type { NextAction, ProblemDocument } from './types';

/** The codes of the API, and those of failures for which there is no response. */
export type ProblemCode = ProblemDocument['code'] | 'no_response' | 'in_page';

/** A failure with its cause and the next step. */
export class Problem extends Error {
  constructor(
    readonly code: ProblemCode,
    detail: string,
    readonly hint?: string,
    readonly response?: Response,
    /** The code of the message, which is more specific than `code`. */
    readonly messageCode?: string,
    readonly actions?: NextAction[],
  ) {
    super(detail);
  }

  /** Whether the same request can succeed later. */
  get isTemporary(): boolean {
    return this.isOutcomeUnknown || this.code === 'unavailable' || this.code === 'too_many_requests';
  }

  /** Whether a write may have taken effect. */
  get isOutcomeUnknown(): boolean {
    return this.code === 'no_response' || this.code === 'outcome_unknown';
  }
}

export function noResponse(): Problem {
  return new Problem(
    'no_response',
    `There is no response from ${location.host}.`,
    'Check your network. If you opened this page with `holm ui`, check that the command is still running.',
  );
}

export async function problemOf(response: Response): Promise<Problem> {
  const body: Partial<ProblemDocument> | null = await response.json().catch(() => null);
  if (remoteCell && body?.code === 'no_such_route') {
    const detail = `The release in cell ${remoteCell} lacks this feature.`;
    return new Problem(body.code, detail, 'Upgrade the cell.', response);
  }
  if (body?.code && body.detail) {
    const { code, detail, hint, message_code, next_actions } = body;
    return new Problem(code, detail, hint ?? undefined, response, message_code ?? undefined, next_actions);
  }
  // A reverse proxy in front of the node can send any body.
  return new Problem(
    response.status >= 500 ? 'no_response' : 'in_page',
    `${location.host} responded with HTTP status ${response.status}.`,
    'Check the proxy between your browser and the node.',
    response,
  );
}

export function asProblem(error: unknown): Problem {
  if (error instanceof Problem) return error;
  return new Problem(
    'in_page',
    error instanceof Error ? error.message : String(error),
    'Reload the page and try again.',
  );
}
