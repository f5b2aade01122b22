import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { dryRun, write } from '../api/client';
import type { Vm } from '../api/types';
import { useQuery } from '../live/query';
import { useNodes } from '../nodes/node-state';
import { bytes, duration } from '../text/units';
import { fullName, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { CheckField, choicesOf, SelectField } from '../widgets/fields';
import { Facts, Loaded } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

export function MigratePanel({ vm }: { vm: Vm }): VNode {
  const [node, setNode] = useState('');
  const [cold, setCold] = useState(false);
  const nodes = useNodes();
  const others = (nodes.data ?? [])
    .filter((one) => !vm.cell && !one.witness && one.name !== vm.node)
    .map((one) => one.name);
  const request = { path: { vm: vm.id }, body: { node: node || undefined, cold } };
  const plan = useQuery(JSON.stringify(request), (signal) => dryRun('/v1/vms/{vm}/migrate', { ...request, signal }), {
    isPreview: true,
  });

  async function submit(): Promise<undefined> {
    await write('post', '/v1/vms/{vm}/migrate', request);
  }

  return (
    <FormPanel
      title={`Migrate ${fullName(vm)}`}
      command={vmCommand('vm migrate', vm, { node, cold })}
      submitLabel="Migrate"
      isBlocked={!plan.data?.to}
      onSubmit={submit}
    >
      <SelectField
        label="Destination"
        value={node}
        onChange={setNode}
        choices={[['', 'Let the scheduler choose'], ...choicesOf(others)]}
      />
      {vm.power === 'on' && (
        <CheckField
          label="Shut down for the migration"
          value={cold}
          onChange={setCold}
          help="The guest is off while its disks are copied, and then starts on the new node."
        />
      )}
      <Loaded query={plan}>
        {({ summary, from, to, cost, live, obstacles, warnings, cold_alternative }) => (
          <>
            <Callout
              tone={to ? 'info' : 'warn'}
              text={[
                summary,
                ...obstacles.map((one) => (one.node ? `${one.node}: ${one.message}` : one.message)),
                ...warnings,
                cold_alternative && `If you shut it down for the migration, it can move to ${cold_alternative}.`,
              ]}
            />
            {to && cost && (
              <Facts
                facts={{
                  Route: `${from} to ${to}`,
                  'Disks to copy': bytes(cost.disk_bytes + cost.snapshot_bytes),
                  'Memory to copy': live && bytes(cost.memory_bytes),
                  'Expected pause': typeof cost.expected_pause_ms === 'number' && duration(cost.expected_pause_ms),
                }}
              />
            )}
          </>
        )}
      </Loaded>
    </FormPanel>
  );
}
