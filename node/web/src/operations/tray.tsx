import type { VNode } from 'preact';
import { list } from '../api/client';
import { waits } from '../api/waits';
import { useQuery } from '../live/query';
import { everyProject } from '../session/session';
import { href } from '../shell/router';
import { count } from '../text/units';
import { Progress, progressRefreshMs } from './progress';

const SHOWN = 3;

/** Keeps the running operations, and the other unfinished requests of this tab, in view on every page. */
export function OperationsTray(): VNode | null {
  const { project, query } = everyProject();
  const { data: running = [] } = useQuery(
    'running',
    (signal) => list('/v1/operations', { project, query: { ...query, state: 'running' }, signal }),
    { refreshMs: progressRefreshMs },
  );
  const requests = waits.value.filter(({ path, status }) => status && !running.some(({ id }) => path.includes(id)));
  if (running.length + requests.length === 0) return null;
  return (
    <section class="tray" aria-label="Running operations">
      {running.slice(0, SHOWN).map((operation) => (
        <div key={operation.id} class="row">
          <span class="spinner" />
          <a class="name grow" href={href(['operations'])}>
            {operation.description}
          </a>
          <Progress operation={operation} />
        </div>
      ))}
      {running.length > SHOWN && <a href={href(['operations'])}>{count(running.length - SHOWN, 'more operation')}</a>}
      {requests.slice(0, SHOWN).map(({ path, subject, status }) => (
        <div key={path} class="row">
          <span class="spinner" />
          <span class="name grow">{status?.description ?? `Waiting for ${subject}`}</span>
          <Progress operation={{ progress: status?.progress }} />
        </div>
      ))}
      {requests.length > SHOWN && <span class="muted">{count(requests.length - SHOWN, 'more request')}</span>}
    </section>
  );
}
