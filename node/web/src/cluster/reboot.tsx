import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { dryRun, read, write } from '../api/client';
import type { RollingReboot } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { number } from '../text/units';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { CheckField } from '../widgets/fields';
import { ButtonLink, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { Table } from '../widgets/table';

/** A reboot that has ended is no longer shown after this time, unless it failed. */
const SHOW_MS = 24 * 3_600_000;
const TONES = { running: 'info', succeeded: 'good', failed: 'bad', cancelled: 'warn' } as const;

function Turns({ reboot: { nodes, state, dry_run } }: { reboot: RollingReboot }): VNode {
  return (
    <Table
      label="Order of the nodes"
      rows={nodes}
      rowKey={({ name }) => name}
      columns={[
        { title: 'Node', cell: ({ name }) => <span class="name">{name}</span> },
        { title: 'VMs', cell: ({ vms }) => number(vms) },
        !dry_run && {
          title: 'Step',
          cell: ({ done, step }) => (
            <Badge label={done ? 'done' : (step ?? 'waiting')} tone={done ? 'good' : step ? TONES[state] : 'neutral'} />
          ),
        },
      ]}
    />
  );
}

export function RebootPanel(): VNode {
  const [returnVms, setReturnVms] = useState(false);
  const body = { return_vms: returnVms };
  const plan = useQuery('plan', (signal) => dryRun('/v1/cluster/reboot', { body: {}, signal }), { isPreview: true });
  async function submit(): Promise<undefined> {
    await write('post', '/v1/cluster/reboot', { body });
    notify('The rolling reboot has begun.');
  }
  return (
    <FormPanel
      title="Rolling reboot"
      command={holm('cluster reboot', [], { 'return-vms': returnVms })}
      submitLabel="Reboot all nodes"
      isBlocked={!plan.data}
      onSubmit={submit}
    >
      <p>
        Holm reboots one host at a time, for example after updates. It first migrates the VMs away, and stops at the
        first problem. You can close this page meanwhile.
      </p>
      <CheckField label="Move the VMs back afterwards" value={returnVms} onChange={setReturnVms} />
      <Loaded query={plan}>{(reboot) => <Turns reboot={reboot} />}</Loaded>
    </FormPanel>
  );
}

export function RebootStatus(): VNode | null {
  const { data: reboot } = useQuery('reboot', (signal) => read('/v1/cluster/reboot', { signal }), {
    refreshMs: ({ state }) => (state === 'running' ? 2000 : undefined),
  });
  if (!reboot || (reboot.state !== 'failed' && reboot.ended_at && Date.now() - Date.parse(reboot.ended_at) > SHOW_MS))
    return null;
  const { state, message, next_step } = reboot;
  const action =
    may('POST /v1/cluster/reboot') &&
    state !== 'succeeded' &&
    (state === 'running' ? 'cancel-reboot' : 'resume-reboot');
  return (
    <Section
      title="Rolling reboot"
      actions={
        action && (
          <ButtonLink href={panelHref(action)} label={state === 'running' ? 'Cancel reboot' : 'Resume reboot'} />
        )
      }
    >
      <Callout tone={TONES[state]} text={[message, next_step]} />
      {state !== 'succeeded' && <Turns reboot={reboot} />}
      {action === 'cancel-reboot' && param('do') === action && (
        <ConfirmPanel
          action="Cancel reboot"
          command={holm('cluster reboot', [], { cancel: true })}
          notice="The rolling reboot is cancelled."
          request={() => write('delete', '/v1/cluster/reboot', {})}
        >
          <p>No further node reboots. A node that is already rebooting stays in maintenance until you end that.</p>
        </ConfirmPanel>
      )}
      {action === 'resume-reboot' && param('do') === action && (
        <ConfirmPanel
          action="Resume reboot"
          command={holm('cluster reboot', [], { resume: true })}
          notice="The rolling reboot continues."
          request={() => write('post', '/v1/cluster/reboot', { body: { resume: true } })}
        >
          <p>Holm continues with the nodes that have not rebooted yet.</p>
        </ConfirmPanel>
      )}
    </Section>
  );
}
