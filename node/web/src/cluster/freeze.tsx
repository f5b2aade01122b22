import type { VNode } from 'preact';
import { write } from '../api/client';
import type { Cluster } from '../api/types';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { parseSeconds } from '../text/durations';
import { moment } from '../text/units';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { useDraft } from '../widgets/draft';
import { TextField } from '../widgets/fields';

export function FreezePanel(): VNode {
  const {
    values: { time, reason },
    bind,
  } = useDraft({ time: '30 min', reason: '' });
  const seconds = parseSeconds(time);
  return (
    <ConfirmPanel
      action="Suspend failovers"
      command={holm('cluster freeze', [], { for: seconds ? `${seconds}s` : 'DURATION', reason })}
      notice="Failovers are suspended."
      request={() =>
        write('put', '/v1/freeze', { body: { for_ms: (seconds ?? 0) * 1000, reason: reason || undefined } })
      }
    >
      <p>
        Use this before work on the network. VMs then keep running while the nodes cannot reach each other, but the VMs
        of a node that really fails do not restart elsewhere.
      </p>
      <TextField
        label="For"
        isFirst
        {...bind('time')}
        error={seconds ? undefined : 'Enter a duration such as `30 min` or `2 h`.'}
      />
      <TextField label="Reason" {...bind('reason')} placeholder="Optional" />
    </ConfirmPanel>
  );
}

export function FreezeStatus({ freeze }: { freeze: NonNullable<Cluster['freeze']> }): VNode {
  const { until, reason, over, extension_ms } = freeze;
  const canEnd = may('POST /v1/cluster/reboot') && !over;
  return (
    <>
      <Callout
        tone="warn"
        title={
          extension_ms
            ? `Failovers take ${extension_ms / 1000} seconds longer`
            : `Failovers are suspended until ${moment(until)}`
        }
        text={over ? 'The suspension was ended, but some nodes may still rely on it.' : undefined}
      >
        {reason && <p>{reason}</p>}
        {canEnd && (
          <p>
            <a href={panelHref('end-freeze')}>End the suspension</a>
          </p>
        )}
      </Callout>
      {canEnd && param('do') === 'end-freeze' && (
        <ConfirmPanel
          action="End suspension"
          command={holm('cluster freeze', [], { end: true })}
          notice="The suspension has ended."
          request={() => write('delete', '/v1/freeze', {})}
        >
          <p>Failovers can happen again as soon as all nodes have learned of this.</p>
        </ConfirmPanel>
      )}
    </>
  );
}
