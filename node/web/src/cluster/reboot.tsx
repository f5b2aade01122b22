import type { VNode } from 'preact';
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
import { useDraft } from '../widgets/draft';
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
        nodes.some(({ update }) => update) && { title: 'Update', cell: ({ update }) => update },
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

function Effects({ reboot: { downtimes = [], warnings = [] } }: { reboot: RollingReboot }): VNode {
  return (
    <>
      {downtimes.length > 0 && (
        <Table
          label="Downtime of the VMs"
          rows={downtimes}
          rowKey={({ vm, node }) => `${vm} ${node}`}
          columns={[
            { title: 'VM', cell: ({ vm }) => <span class="name">{vm}</span> },
            { title: 'Turn of', cell: ({ node }) => node },
            { title: 'Downtime', cell: ({ message }) => message },
          ]}
        />
      )}
      {warnings.length > 0 && <Callout tone="warn" text={warnings} />}
    </>
  );
}

export function RebootPanel(): VNode {
  const { values, bind } = useDraft({ returnVms: false, update: false, retry: false, restart: false });
  const { returnVms, update, retry, restart } = values;
  // A cell of an earlier release refuses the fields that it does not know.
  const body = {
    return_vms: returnVms || update,
    update: update || undefined,
    retry_kernel: (update && retry) || undefined,
    allow_restart: restart || undefined,
  };
  const plan = useQuery(`plan ${JSON.stringify(body)}`, (signal) => dryRun('/v1/cluster/reboot', { body, signal }), {
    isPreview: true,
  });
  async function submit(): Promise<undefined> {
    await write('post', '/v1/cluster/reboot', { body });
    notify('The rolling reboot has begun.');
  }
  return (
    <FormPanel
      title="Rolling reboot"
      command={holm('cluster reboot', [], {
        update,
        'retry-kernel': body.retry_kernel,
        'allow-restart': restart,
        'return-vms': returnVms && !update,
      })}
      submitLabel={update ? 'Update all nodes' : 'Reboot all nodes'}
      isBlocked={!plan.data}
      onSubmit={submit}
    >
      <p>
        Holm reboots one host at a time. It first migrates the VMs away, and stops at the first problem. You can close
        this page meanwhile.
      </p>
      <CheckField
        label="Install the updates of each host"
        {...bind('update')}
        help="A new kernel stays only if the VMs work on it."
      />
      {update ? (
        <CheckField label="Try a failed kernel again" {...bind('retry')} />
      ) : (
        <CheckField label="Move the VMs back afterwards" {...bind('returnVms')} />
      )}
      <CheckField
        label="Restart the VMs that cannot migrate"
        {...bind('restart')}
        help="A site of one or two machines needs this."
      />
      <Loaded query={plan}>
        {(reboot) => (
          <>
            <Turns reboot={reboot} />
            <Effects reboot={reboot} />
          </>
        )}
      </Loaded>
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
      <Effects reboot={reboot} />
      {action === 'cancel-reboot' && param('do') === action && (
        <ConfirmPanel
          action="Cancel reboot"
          command={holm('cluster reboot', [], { cancel: true })}
          notice="The rolling reboot is cancelled."
          request={() => write('delete', '/v1/cluster/reboot', {})}
        >
          <p>
            No further node reboots.{' '}
            {reboot.update || reboot.allow_restart
              ? 'A kernel on trial is rolled back, and stopped VMs start again.'
              : 'A node that is already rebooting stays in maintenance until you end that.'}
          </p>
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
