// The groups of fields in the form for a new VM.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { catalogLabel } from '../images/download';
import { AddressFields } from '../images/downloads';
import { LanFields } from '../networks/lan-fields';
import { PORTS_HELP, portsError } from '../networks/published-ports';
import { SCREEN_HELP, SCREEN_LABEL } from '../screen/state';
import { GroupFields } from '../security/group-fields';
import { isAdministrator, isLimitedToCells, may } from '../session/session';
import { count, gibibytes, mebibytes } from '../text/units';
import { RESTART_POLICIES } from '../vm/recovery-panel';
import { SizeFields } from '../vms/size-fields';
import { Callout } from '../widgets/callout';
import type { Draft } from '../widgets/draft';
import { CheckField, type Choice, choicesOf, SelectField, TextField } from '../widgets/fields';
import { FileField, TextFileField } from '../widgets/file-fields';
import {
  ANY_CELL,
  FROM_FILE,
  FROM_URL,
  NEW_LAN_NETWORK,
  type Protection,
  type Resolved,
  type VmDraft,
} from './create-request';
import { isExistingSystem, isIso, type Offers } from './offers';
import { passwordError } from './password';

export interface FieldsProps {
  draft: Draft<VmDraft>;
  offers: Offers;
  resolved: Resolved;
}

const USER_DATA_MAX_BYTES = 128 * 1024;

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

function isImported({ source }: VmDraft, { images }: Offers): boolean {
  return isExistingSystem(images.find(({ name }) => name === source));
}

function SeedField({ edit, resolved }: { edit: Draft<VmDraft>['edit']; resolved: Resolved }): VNode {
  return (
    <CheckField
      label="Keep the system's own host name, logins and network settings"
      value={!resolved.hasSeed}
      onChange={(noSeed) => edit({ noSeed })}
    />
  );
}

function isForCell({ cell }: VmDraft, { cells }: Offers): boolean {
  return cell === ANY_CELL || cells.includes(cell);
}

/** There is no default, because a VM in the wrong site is easily overlooked. */
export function SiteField({ draft: { values, edit }, offers: { cells, clusterName } }: FieldsProps): VNode {
  const isOffered = (cell?: string): boolean => may('POST /v1/vms', { project: values.project, cell });
  const hasOwn = isOffered() && !isLimitedToCells('POST /v1/vms');
  const own: Choice<string>[] = hasOwn ? [[clusterName, `${clusterName} (this cluster)`]] : [];
  const any: Choice<string>[] = hasOwn ? [[ANY_CELL, 'Any cell with capacity']] : [];
  const network = values.network === NEW_LAN_NETWORK ? '' : values.network;
  const help = cells.includes(values.cell)
    ? 'A network or security group that you choose must also exist in the cell.'
    : undefined;
  return (
    <SelectField
      label="Site"
      required
      value={values.cell}
      onChange={(cell) => edit({ cell, network, node: '' })}
      choices={[['', 'Choose a site'], ...own, ...choicesOf(cells.filter(isOffered)), ...any]}
      help={values.cell === ANY_CELL ? `A VM with an ISO or with network settings stays in ${clusterName}.` : help}
    />
  );
}

export function SystemFields({ draft: { values, edit, bind }, offers, resolved }: FieldsProps): VNode {
  const choices: Choice<string>[] = [
    ...offers.images.map(
      (image): Choice<string> => [image.name, isIso(image) ? `${image.name} (ISO)` : image.name, 'In this cluster'],
    ),
    ...offers.catalog.map((image): Choice<string> => [image.name, catalogLabel(image), 'Download']),
  ];
  if (may('POST /v1/images')) choices.push([FROM_FILE, 'Upload an image or ISO…', 'Your own']);
  if (may('POST /v1/image-downloads') && isAdministrator())
    choices.push([FROM_URL, 'Download from a URL…', 'Your own']);
  const flavors = offers.flavors.map(
    ({ name, vcpus, memory_mib, disk_gib }): Choice<string> => [
      name,
      `${name}: ${[count(vcpus, 'vCPU'), mebibytes(memory_mib), disk_gib > 0 && `${gibibytes(disk_gib)} disk`].filter(Boolean).join(', ')}`,
    ],
  );
  return (
    <>
      <SelectField
        label="Image"
        {...bind('source')}
        choices={choices}
        help={
          values.source.includes(':') ? 'The node first downloads this image, which needs internet access.' : undefined
        }
      />
      {values.source === FROM_URL && <AddressFields {...values} onChange={edit} />}
      {values.source === FROM_FILE && (
        <FileField
          label="File"
          required
          onChange={([file = null]) => edit({ file })}
          help="Keep this form open until the upload has finished."
        />
      )}
      {isImported(values, offers) && <SeedField edit={edit} resolved={resolved} />}
      {flavors.length > 0 && (
        <SelectField label="Flavor" {...bind('flavor')} choices={[['', 'None: enter the sizes'], ...flavors]} />
      )}
      {!values.flavor && <SizeFields sizes={values} onChange={edit} isDiskRequired={resolved.isIso} />}
    </>
  );
}

export function ScreenFields({ draft: { edit, bind }, offers, resolved }: FieldsProps): VNode {
  const isos = offers.images.filter(isIso).map(({ name }) => name);
  const steps = resolved.hasScreen
    ? 'You install the system on the Screen tab, and then eject the ISO.'
    : 'You install the system on the Console tab, and then eject the ISO. Without a screen, the installer must support a serial console.';
  return (
    <>
      <CheckField
        label={SCREEN_LABEL}
        value={resolved.hasScreen}
        onChange={(screen) => edit({ screen })}
        help={SCREEN_HELP}
      />
      {resolved.screenWarning && <Callout tone="warn" text={resolved.screenWarning} />}
      {resolved.hasScreen && isos.length > 0 && (
        <SelectField
          label="Second CD"
          {...bind('secondIso')}
          choices={[['', 'None'], ...choicesOf(isos)]}
          help="For example, an ISO with drivers."
        />
      )}
      {resolved.isIso && <Callout tone="info" text={steps} />}
    </>
  );
}

export function LoginFields({ draft: { values, bind }, offers }: FieldsProps): VNode {
  const [isShown, setShown] = useState(false);
  const user =
    offers.images.find(({ name }) => name === values.source)?.properties?.os_admin_user ??
    offers.catalog.find(({ name }) => name === values.source)?.distribution;
  return (
    <>
      <TextField
        label="Console password"
        type={isShown ? 'text' : 'password'}
        {...bind('password')}
        error={passwordError(values.password)}
        placeholder="None"
        help={`For ${user ? `the user \`${user}\`` : "the image's default user, whom its supplier can name"}. Holm stores only a hash.${values.password || values.keypair ? '' : ' Without a password or an SSH key, most images allow no login.'}`}
      />
      {values.password && <CheckField label="Show the password" value={isShown} onChange={setShown} />}
      {offers.keypairs.length > 0 && (
        <SelectField label="SSH key" {...bind('keypair')} choices={[['', 'None'], ...choicesOf(offers.keypairs)]} />
      )}
    </>
  );
}

export function NetworkFields({ draft: { values, edit, bind }, offers, resolved }: FieldsProps): VNode {
  const choices = offers.networks.map(
    ({ name, kind, device }): Choice<string> => [
      name === 'default' ? '' : name,
      `${name} (${kind === 'nat' ? 'private' : `your LAN on ${device}`})`,
    ],
  );
  if (!choices.some(([value]) => value === '')) choices.unshift(['', 'The default network']);
  const { subnet, range } = offers.networks.find(({ name }) => name === (values.network || 'default')) ?? values.lan;
  const hasLan = offers.networks.some(({ kind }) => kind !== 'nat');
  const mayConnect = may('POST /v1/networks') && isAdministrator() && !isForCell(values, offers);
  const privateHelp = `Other machines reach the VM only through its published ports.${mayConnect || hasLan ? '' : ' An administrator can add a network on your LAN.'}`;
  const lanHelp = resolved.canFixAddress
    ? 'The VM is a machine on your LAN.'
    : 'The VM is a machine on your LAN, and gets its address from your router.';
  return (
    <>
      <SelectField
        label="Network"
        {...bind('network')}
        choices={
          mayConnect
            ? [...choices, [NEW_LAN_NETWORK, hasLan ? 'Connect to another LAN…' : 'Connect to your LAN…']]
            : choices
        }
        help={resolved.canPublish ? privateHelp : lanHelp}
      />
      {values.network === NEW_LAN_NETWORK && (
        <div class="stack group">
          <LanFields lan={values.lan} onChange={(lan) => edit({ lan })} />
        </div>
      )}
      {resolved.canPublish && (
        <TextField
          label="Published ports"
          {...bind('ports')}
          placeholder="None"
          error={portsError(values.ports)}
          help={PORTS_HELP}
        />
      )}
      {resolved.canFixAddress && (
        <TextField
          label="Fixed address"
          value={values.ip}
          onChange={(text) => edit({ ip: text.trim() })}
          placeholder="Choose a free address"
          help={range || subnet ? `An address in \`${range || subnet}\`.` : undefined}
        />
      )}
    </>
  );
}

export function PlacementFields({ draft: { values, edit, bind }, offers, resolved }: FieldsProps): VNode {
  return (
    <>
      <SelectField
        label="If its node fails"
        value={values.protection}
        choices={PROTECTIONS}
        help={PROTECTION_HELP[values.protection]}
        onChange={(protection) => edit({ protection, node: '' })}
      />
      <SelectField label="If the guest stops by itself" {...bind('restart')} choices={RESTART_POLICIES} />
      <details class="more">
        <summary>More settings</summary>
        <div class="stack">
          <TextField label="Description" {...bind('description')} />
          {!resolved.isIso && !isImported(values, offers) && <SeedField edit={edit} resolved={resolved} />}
          {resolved.hasSeed && (
            <TextFileField
              label="User data"
              {...bind('userData')}
              maxBytes={USER_DATA_MAX_BYTES}
              help="Settings for cloud-init, which begin with `#cloud-config`, or a script."
            />
          )}
          <GroupFields project={values.project} {...bind('securityGroups')} />
          {offers.nodes.length > 0 && values.protection === 'pinned' && !isForCell(values, offers) && (
            <SelectField
              label="Node"
              {...bind('node')}
              help={values.node && 'The VM is then tied to this node. A drain does not move it.'}
              choices={[['', 'Let the scheduler choose'], ...choicesOf(offers.nodes)]}
            />
          )}
        </div>
      </details>
    </>
  );
}
