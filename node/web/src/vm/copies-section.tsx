import type { VNode } from 'preact';
import type { Vm } from '../api/types';
import { NodeLink } from '../nodes/node-link';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { bytes, moment } from '../text/units';
import { fullName } from '../vms/vm-state';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Empty, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { Prose } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import {
  COPY_ACTIONS,
  type CopyAction,
  copyActionsOf,
  copyCommand,
  copyCost,
  keepCopy,
  setCopies,
  verifyCopies,
} from './copies';

type Replication = NonNullable<Vm['replication']>;

export function CopiesSection({ vm }: { vm: Vm }): VNode {
  const canChange = may('PATCH /v1/vms/{vm}', vm);
  const actions = canChange ? copyActionsOf(vm) : [];
  // An open form stays open when the state changes. The daemon then explains why it refuses the request.
  const open = (Object.keys(COPY_ACTIONS) as CopyAction[]).find((action) => action === param('do'));
  const links = actions
    .filter((action) => action !== 'keep-copy')
    .map((action) => (
      <a key={action} class="button" href={panelHref(action)}>
        {COPY_ACTIONS[action]}
      </a>
    ));
  return (
    <>
      <Section title="Copies" actions={links}>
        {vm.replication ? (
          <Copies cell={vm.cell} replication={vm.replication} canKeep={actions.includes('keep-copy')} />
        ) : (
          <Empty
            icon="volume"
            title="No second copy"
            text="With a second copy on another node, the VM keeps its data when its node fails."
          />
        )}
      </Section>
      {canChange && open && <CopyPanel key={open} action={open} vm={vm} node={param('on')} />}
    </>
  );
}

function Copies({
  cell,
  replication,
  canKeep,
}: {
  cell: Vm['cell'];
  replication: Replication;
  canKeep: boolean;
}): VNode {
  return (
    <>
      {replication.reason && <Callout tone="warn" text={replication.reason} />}
      {replication.verification && <LastVerification {...replication.verification} />}
      <Table
        label="Copies"
        rows={replication.copies}
        rowKey={(copy) => copy.node}
        columns={[
          { title: 'Node', cell: (copy) => <NodeLink name={copy.node} cell={cell} /> },
          {
            title: 'State',
            cell: (copy) =>
              copy.node_up ? (
                <Badge label={copy.state} tone={copy.state === 'current' ? 'good' : 'warn'} />
              ) : (
                <Badge label="node down" tone="bad" />
              ),
          },
          { title: 'Role', cell: (copy) => (copy.is_primary ? 'Primary' : 'Secondary') },
          { title: 'Problem', cell: (copy) => <Prose text={copy.problem ?? 'None'} /> },
          canKeep && {
            title: '',
            cell: ({ node }) => (
              <RowAction verb="Keep" name={`the copy on ${node}`} href={panelHref('keep-copy', node)} />
            ),
          },
        ]}
      />
    </>
  );
}

function LastVerification({ at, differing_bytes, needs_repair }: NonNullable<Replication['verification']>): VNode {
  if (differing_bytes === 0) return <Callout tone="good" text={`The copies were equal on ${moment(at)}.`} />;
  return (
    <Callout
      tone={needs_repair ? 'bad' : 'info'}
      text={[
        `The copies differed in ${bytes(differing_bytes)} on ${moment(at)}. ${needs_repair ? 'The repair is not complete.' : 'Holm has repaired them.'}`,
        'If differences keep appearing, check the disks and the memory of both nodes.',
      ]}
    />
  );
}

function CopyPanel({ action, vm, node }: { action: CopyAction; vm: Vm; node: string }): VNode {
  const isDestructive = action === 'remove-copy' || action === 'keep-copy';
  const isKeep = action === 'keep-copy';

  async function submit(): Promise<undefined> {
    if (action === 'verify-copies') {
      await verifyCopies(vm);
    } else if (action === 'keep-copy') {
      notify(`Continuing ${fullName(vm)} with its copy on ${node}.`, (await keepCopy(vm, node)).warnings);
    } else if (action === 'remove-copy') {
      notify(`Removing the second copy of ${fullName(vm)}.`, (await setCopies(vm, 1)).warnings);
    } else {
      const { warnings = [], replication } = await setCopies(vm, 2);
      const restart = replication?.state === 'restart_needed' ? ['Reboot the VM to begin the copy.'] : [];
      notify(`Adding a second copy of ${fullName(vm)}.`, [...restart, ...warnings]);
    }
  }

  return (
    <FormPanel
      title={isKeep ? `Keep the copy of ${fullName(vm)} on ${node}?` : `${COPY_ACTIONS[action]} of ${fullName(vm)}?`}
      isConfirmation
      isDestructive={isDestructive}
      isBlocked={isKeep && !node}
      command={copyCommand(action, vm, node || 'NODE')}
      submitLabel={COPY_ACTIONS[action]}
      onSubmit={submit}
    >
      <Callout tone={isDestructive ? 'bad' : 'info'} text={copyCost(action, vm, node)} />
    </FormPanel>
  );
}
