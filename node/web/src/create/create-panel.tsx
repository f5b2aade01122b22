import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { dryRun } from '../api/client';
import type { Explanation } from '../api/types';
import { DEFAULT_DISTRIBUTION } from '../images/downloads';
import { type Transfer, TransferProgress } from '../images/transfer-progress';
import { type Query, useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { NEW_LAN } from '../networks/lan';
import { grantsFor } from '../session/rights';
import { currentUser, homeProject } from '../session/session';
import { href, navigate, param } from '../shell/router';
import { Callout } from '../widgets/callout';
import { useDraft } from '../widgets/draft';
import { NameField, nameError } from '../widgets/fields';
import { Loaded } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { useAbortOnClose, useLeaveWarning } from '../widgets/unfinished-work';
import { LoginFields, NetworkFields, PlacementFields, ScreenFields, SiteField, SystemFields } from './create-fields';
import { createCommands, createRequest, freeName, NEW_LAN_NETWORK, resolve, type VmDraft } from './create-request';
import { createVm } from './create-steps';
import { NO_OFFERS, type Offers, readOffers } from './offers';
import { describePlacement } from './preview';

/** The API accepts any valid hash in a dry run. With one, it does not warn that nobody can log in. */
const SAMPLE_HASH = `$6$salt$${'a'.repeat(86)}`;

function defaults(name: string, project: string, { images, catalog, keypairs }: Offers): VmDraft {
  const image = images.find((one) => one.name === param('on')) ?? images[0];
  return {
    name,
    project,
    source: image?.name ?? catalog.findLast(({ distribution }) => distribution === DEFAULT_DISTRIBUTION)?.name ?? '',
    address: '',
    checksum: '',
    file: null,
    flavor: '',
    vcpus: '1',
    memory: '1G',
    disk: '',
    password: '',
    keypair: keypairs.length === 1 ? (keypairs[0] ?? '') : '',
    protection: 'pinned',
    restart: 'on-failure',
    network: '',
    lan: NEW_LAN,
    ip: '',
    ports: '',
    securityGroups: [],
    cell: '',
    node: '',
    userData: '',
    noSeed: null,
    screen: null,
    secondIso: '',
    description: '',
  };
}

/** A person who views all projects may be an operator in only some of them. */
function firstProject(): string {
  const projects = grantsFor(currentUser(), 'POST /v1/vms').map(({ project }) => project);
  return (projects.every(Boolean) && projects[0]) || homeProject();
}

export function CreateVmPanel(): VNode {
  const [suggestedName] = useState(() => freeName((vmStore.peek().data ?? []).map((vm) => vm.name)));
  const [project, setProject] = useState(param('project') || firstProject());
  const query = useQuery(project, (signal) => readOffers(project, signal));
  const offers = query.data ?? NO_OFFERS;
  const draft = useDraft<VmDraft>(defaults(suggestedName, project, offers), (chosen) =>
    resolve(chosen, offers).isIso ? { memory: '2G' } : {},
  );
  const { values } = draft;
  const resolved = resolve(values, offers);
  const fields = { draft, offers, resolved };
  const [transfer, setTransfer] = useState<Transfer>();
  const closed = useAbortOnClose();
  useLeaveWarning(transfer?.verb === 'Sent');

  const body = {
    ...createRequest(values, resolved),
    password_hash: values.password && resolved.hasSeed ? SAMPLE_HASH : undefined,
  };
  const hasSize = body.flavor || (body.memory_mib && body.vcpus && (body.disk_gib || !resolved.isIso));
  const isTop = offers.cells.length > 0;
  const isComplete =
    (values.cell || !isTop) &&
    values.source &&
    resolved.isImageStored &&
    values.network !== NEW_LAN_NETWORK &&
    body.name &&
    !nameError(values.name) &&
    hasSize;
  const plan = useQuery(
    isComplete ? JSON.stringify([project, body]) : null,
    (signal) => dryRun('/v1/vms', { project, body, signal }),
    { isPreview: true },
  );

  function changeProject(name: string): void {
    setProject(name);
    draft.edit({
      source: undefined,
      secondIso: undefined,
      keypair: undefined,
      network: undefined,
      securityGroups: undefined,
    });
  }

  async function submit(): Promise<undefined> {
    const url = location.href;
    // A new image must not become the default of this form in the meantime.
    draft.edit({ source: values.source });
    const id = await createVm(values, resolved, {
      onDone: draft.edit,
      onTransfer: setTransfer,
      signal: closed,
    }).finally(() => setTransfer(undefined));
    // The user may have closed the form and begun something else.
    if (location.href === url) navigate(href(id ? ['vms', id] : ['vms']), { replace: true });
  }

  return (
    <FormPanel
      title="Create VM"
      command={createCommands(values, resolved)}
      submitLabel="Create VM"
      isBlocked={!query.data}
      status={transfer && <TransferProgress {...transfer} />}
      onSubmit={submit}
    >
      <NameField {...draft.bind('name')} />
      <ProjectField value={project} onChange={changeProject} route="POST /v1/vms" />
      <Loaded query={query}>
        {() => (
          <>
            {isTop && <SiteField {...fields} />}
            <SystemFields {...fields} />
            <ScreenFields {...fields} />
            {resolved.hasSeed && <LoginFields {...fields} />}
            <NetworkFields {...fields} />
            <PlacementFields {...fields} />
          </>
        )}
      </Loaded>
      <div aria-live="polite">
        <PlacementPreview plan={plan} top={isTop ? offers.clusterName : undefined} />
      </div>
    </FormPanel>
  );
}

function PlacementPreview({ plan: { data, problem }, top }: { plan: Query<Explanation>; top?: string }): VNode | null {
  if (problem) return <Callout tone="warn" text={[problem.message, problem.hint]} actions={problem.actions} />;
  return data ? <Callout {...describePlacement(data, top)} /> : null;
}
