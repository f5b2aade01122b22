import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { dryRun, list, write } from '../api/client';
import type { Explanation } from '../api/types';
import { type Query, useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { GroupFields } from '../security/group-fields';
import { homeProject, may } from '../session/session';
import { notify } from '../shell/notices';
import { href, navigate, param } from '../shell/router';
import { count } from '../text/units';
import { Callout } from '../widgets/callout';
import { type Choice, choicesOf, NameField, nameError, SelectField, TextField } from '../widgets/fields';
import { CreateLink, Empty, Loaded } from '../widgets/page';
import { FormPanel, InfoPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { createCommand, createRequest, freeName, type Protection, type VmDraft } from './create-request';
import { SizeFields } from './size-fields';

const PROTECTIONS: Choice<Protection>[] = [
  ['pinned', 'Wait for the node to return'],
  ['replicated', 'Restart on another node with its data'],
  ['stateless', 'Restart on another node with a new disk'],
];

const PROTECTION_HELP: Record<Protection, string> = {
  pinned: 'The disk is stored on one node only.',
  replicated: 'Two nodes store the disk. Both need DRBD.',
  stateless: 'A failover discards the root disk and creates it again from the image.',
};

type Offers = Record<'images' | 'keypairs' | 'networks' | 'nodes', string[]>;

async function readOffers(project: string, signal: AbortSignal): Promise<Offers> {
  const [images, keypairs, networks, nodes] = await Promise.all([
    list('/v1/images', { project, signal }),
    list('/v1/keypairs', { project, signal }),
    list('/v1/networks', { project, signal }),
    may('GET /v1/nodes') ? list('/v1/nodes', { signal }) : [],
  ]);
  const names = (records: { name: string }[]): string[] => [...new Set(records.map((record) => record.name))];
  // The first image is the default: the newest disk, or a kernel if there is no disk.
  const byPreference = images.toReversed().sort((a, b) => Number(a.kind === 'kernel') - Number(b.kind === 'kernel'));
  return {
    images: names(byPreference),
    keypairs: names(keypairs),
    networks: names(networks),
    nodes: names(nodes.filter((node) => !node.witness)),
  };
}

export function CreateVmPanel(): VNode {
  const [edits, setEdits] = useState<Partial<VmDraft>>({});
  const [suggestedName] = useState(() => freeName((vmStore.peek().data ?? []).map((vm) => vm.name)));
  const project = edits.project ?? (param('project') || homeProject());
  const offers = useQuery(project, (signal) => readOffers(project, signal));
  const { images = [], keypairs = [], networks = [], nodes = [] } = offers.data ?? {};
  const draft: VmDraft = {
    name: suggestedName,
    project,
    image: images.find((name) => name === param('on')) ?? images[0] ?? '',
    vcpus: '1',
    memory: '1G',
    diskGib: '',
    keypair: keypairs.length === 1 ? (keypairs[0] ?? '') : '',
    protection: 'pinned',
    network: '',
    securityGroups: [],
    node: '',
    description: '',
    ...edits,
  };
  const edit = (change: Partial<VmDraft>): void => setEdits((old) => ({ ...old, ...change }));
  const changeProject = (name: string): void =>
    setEdits(({ image, keypair, network, securityGroups, ...kept }) => ({ ...kept, project: name }));
  const body = createRequest(draft);
  const isComplete = body.image && body.name && !nameError(body.name) && body.memory_mib && body.vcpus;
  const plan = useQuery(
    isComplete ? JSON.stringify([project, body]) : null,
    (signal) => dryRun('/v1/vms', { project, body, signal }),
    { isPreview: true },
  );

  async function submit(): Promise<undefined> {
    const url = location.href;
    const created = await write('post', '/v1/vms', { project, body });
    const vm = 'items' in created ? created.items[0] : created;
    notify(`Creating ${draft.name}.`, created.warnings);
    // The user may have closed the form and begun something else.
    if (location.href === url) navigate(href(vm ? ['vms', vm.id] : ['vms']), { replace: true });
  }

  if (offers.data && images.length === 0) {
    return (
      <InfoPanel title="Create VM">
        <ProjectField value={project} onChange={changeProject} />
        <Empty
          icon="image"
          title="A VM needs an image"
          text="Upload a cloud image or a disk first. You can also download one with `holm image import`."
          action={<CreateLink href={href(['images'], { do: 'upload' })} label="Upload image" />}
        />
      </InfoPanel>
    );
  }
  return (
    <FormPanel
      title="Create VM"
      command={createCommand(draft)}
      submitLabel="Create VM"
      isBlocked={!offers.data}
      onSubmit={submit}
    >
      <NameField value={draft.name} onChange={(name) => edit({ name })} />
      <ProjectField value={project} onChange={changeProject} />
      <Loaded query={offers}>
        {() => (
          <>
            <SelectField
              label="Image"
              value={draft.image}
              choices={choicesOf(images)}
              onChange={(image) => edit({ image })}
            />
            <SizeFields sizes={draft} onChange={edit} />
            <SelectField
              label="SSH key"
              value={draft.keypair}
              choices={[['', 'None'], ...choicesOf(keypairs)]}
              onChange={(keypair) => edit({ keypair })}
              help={
                draft.keypair
                  ? undefined
                  : 'Most cloud images allow no login without a key. Add yours on the Access page.'
              }
            />
            <SelectField
              label="If its node fails"
              value={draft.protection}
              choices={PROTECTIONS}
              help={PROTECTION_HELP[draft.protection]}
              onChange={(protection) => edit({ protection, node: '' })}
            />
            <details class="more">
              <summary>Network, node and description</summary>
              <div class="stack">
                <SelectField
                  label="Network"
                  value={draft.network}
                  choices={[['', 'The default network'], ...choicesOf(networks)]}
                  onChange={(network) => edit({ network })}
                />
                <GroupFields
                  project={project}
                  value={draft.securityGroups}
                  onChange={(securityGroups) => edit({ securityGroups })}
                />
                {nodes.length > 0 && draft.protection === 'pinned' && (
                  <SelectField
                    label="Node"
                    help={draft.node && 'The VM is then tied to this node. A drain does not move it.'}
                    value={draft.node}
                    choices={[['', 'Let the scheduler choose'], ...choicesOf(nodes)]}
                    onChange={(node) => edit({ node })}
                  />
                )}
                <TextField
                  label="Description"
                  value={draft.description}
                  onChange={(description) => edit({ description })}
                />
              </div>
            </details>
          </>
        )}
      </Loaded>
      <div aria-live="polite">
        <PlacementPreview plan={plan} />
      </div>
    </FormPanel>
  );
}

function PlacementPreview({ plan: { data, problem } }: { plan: Query<Explanation> }): VNode | null {
  if (problem) return <Callout tone="warn" text={[problem.message, problem.hint]} />;
  if (!data) return null;
  const warnings = data.warnings ?? [];
  const fitting = data.hosts.filter((host) => host.verdict !== 'refuses');
  const best = data.cells?.find((cell) => cell.chosen)?.cell ?? fitting[0]?.node;
  if (!best) {
    const refusals = data.hosts.slice(0, 3).map((host) => `${host.node}: ${host.message}`);
    return <Callout tone="warn" title="No node fits, so the VM would wait" text={[...refusals, ...warnings]} />;
  }
  const text = data.cells?.length
    ? `The VM would run in cell ${best}.`
    : `The VM fits on ${fitting.length} of ${count(data.hosts.length, 'node')}, and ${best} has the best score.`;
  return <Callout tone={warnings.length > 0 ? 'warn' : 'info'} text={[text, ...warnings]} />;
}
