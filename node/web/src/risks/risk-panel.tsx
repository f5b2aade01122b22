import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read, write } from '../api/client';
import type { LossRisk, VmRisk } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { Badge } from '../widgets/badge';
import { CheckField, TextField } from '../widgets/fields';
import { IsInCell, NextActions } from '../widgets/next-actions';
import { Loaded } from '../widgets/page';
import { FormPanel, InfoPanel } from '../widgets/panel';
import { Prose, Time } from '../widgets/prose';
import { STATUSES } from './status';

/** Reads the VM again, because only that request reaches its cell. */
export function RiskPanel({ vm: { id, name, project, status, is_volume } }: { vm: VmRisk }): VNode {
  const target = { path: { vm: id }, project };
  const query = useQuery(`risk ${id}`, (signal) => read('/v1/vms/{vm}/risk', { ...target, signal }));
  const [reason, setReason] = useState('');
  const [excluded, setExcluded] = useState<Record<string, boolean>>({});
  const [isRevoking, setRevoking] = useState(false);
  const all = query.data?.losses ?? [];
  const open = all.filter((risk) => risk.status === 'at-risk' || risk.status === 'lapsed').map((risk) => risk.loss);
  const losses = open.filter((loss) => !excluded[loss]);
  const title = `Risks of ${name}`;
  const details = (
    <IsInCell.Provider value={status === 'unknown'}>
      <Loaded query={query}>{() => all.map((risk) => <Loss key={risk.loss} risk={risk} />)}</Loaded>
    </IsInCell.Provider>
  );
  const mayAccept = !is_volume && may('POST /v1/vms/{vm}/risk/accept', { project });
  if (!mayAccept) return <InfoPanel title={title}>{details}</InfoPanel>;

  async function submit(): Promise<undefined> {
    if (isRevoking) await write('post', '/v1/vms/{vm}/risk/revoke', { ...target, body: {} });
    else await write('post', '/v1/vms/{vm}/risk/accept', { ...target, body: { reason, losses } });
    notify(isRevoking ? `Revoked the acceptance for ${name}.` : `Accepted the chosen risks of ${name}.`);
  }

  const accept = holm('risk accept', [name], { loss: losses.join(','), reason: reason || 'REASON', project });
  const isBlocked = !isRevoking && losses.length === 0;
  const command = isRevoking ? holm('risk revoke', [name], { project }) : accept;
  return (
    <FormPanel
      title={title}
      command={isBlocked ? undefined : command}
      submitLabel={isRevoking ? 'Revoke' : 'Accept'}
      isBlocked={isBlocked}
      onSubmit={submit}
    >
      {details}
      {all.some((risk) => risk.acceptance) && (
        <CheckField label="Revoke the acceptance" value={isRevoking} onChange={setRevoking} />
      )}
      {!isRevoking && open.length > 0 && (
        <>
          {open.map((loss) => (
            <CheckField
              key={loss}
              label={`Accept the risk of a lost ${loss}`}
              value={!excluded[loss]}
              onChange={(isChosen) => setExcluded({ ...excluded, [loss]: !isChosen })}
            />
          ))}
          <TextField
            label="Reason"
            value={reason}
            onChange={setReason}
            help="The acceptance lapses if the risk becomes worse."
            required
          />
        </>
      )}
    </FormPanel>
  );
}

function Loss({
  risk: { loss, status, summary, reasons, next_actions, backup_at, drilled_at, acceptance },
}: {
  risk: LossRisk;
}): VNode {
  return (
    <div>
      <p>
        <strong>If the {loss} is lost:</strong> {summary} <Badge {...STATUSES[status]} />
      </p>
      {backup_at && (
        <p class="muted">
          Backup: <Time at={backup_at} />. Drill: {drilled_at ? <Time at={drilled_at} /> : 'not proved'}.
        </p>
      )}
      {reasons.map((text) => (
        <p key={text} class="muted">
          <Prose text={text} />.
        </p>
      ))}
      <NextActions actions={next_actions} />
      {acceptance && (
        <p>
          Accepted by {acceptance.actor} (<Time at={acceptance.at} />
          ): {acceptance.reason}
        </p>
      )}
    </div>
  );
}
