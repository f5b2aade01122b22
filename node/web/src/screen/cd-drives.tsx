import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import { cellHref } from '../api/remote';
import type { ScreenStatus, Vm } from '../api/types';
import { isIso } from '../create/offers';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { fullName, vmCommand } from '../vms/vm-state';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { ImageField } from '../widgets/image-field';
import { Facts, Section } from '../widgets/page';
import { hasDrives } from './state';

const DRIVES = [1, 2] as const;

interface DriveProps {
  vm: Vm;
  drive: (typeof DRIVES)[number];
}

export function CdDrives({ vm, status }: { vm: Vm; status?: ScreenStatus }): VNode {
  const rows = DRIVES.map((drive) => [`Drive ${drive}`, <Drive key={drive} vm={vm} drive={drive} status={status} />]);
  return (
    <Section title="CD drives">
      <Facts facts={Object.fromEntries(rows)} />
    </Section>
  );
}

function Drive({ vm, drive, status }: DriveProps & { status?: ScreenStatus }): VNode {
  const cd = drive === 1 ? vm.iso : vm.second_iso;
  const pending = vm.run_screen?.pending_cds.find((one) => one.drive === drive);
  const canChange = may('PATCH /v1/vms/{vm}', vm) && hasDrives(vm);
  const panel = canChange && param('on') === String(drive) && param('do');
  const link = (name: string, verb: string): VNode => (
    <a class="button small" href={panelHref(name, String(drive))} aria-label={`${verb} CD ${drive}`}>
      {verb}
    </a>
  );
  return (
    <>
      <div class="row">
        <span class="grow">{cd?.name ?? 'Empty'}</span>
        {pending && !pending.failure && <Badge label="waiting for the node" tone="info" />}
        {cd && !pending && status?.ejected_by_guest.includes(drive) && (
          <Badge label="ejected by the guest" tone="neutral" />
        )}
        {canChange && vm.screen && link('insert-cd', cd ? 'Change' : 'Insert')}
        {canChange && cd && link('eject-cd', 'Eject')}
      </div>
      {pending?.failure && <Callout tone="bad" text={pending.failure} />}
      {panel === 'insert-cd' && <InsertCdPanel vm={vm} drive={drive} />}
      {panel === 'eject-cd' && <EjectCdPanel vm={vm} drive={drive} />}
    </>
  );
}

function InsertCdPanel({ vm, drive }: DriveProps): VNode {
  const [image, setImage] = useState('');
  return (
    <ConfirmPanel
      action={`Insert CD ${drive}`}
      command={vmCommand('vm insert', vm, { drive }, [image || 'ISO'])}
      isBlocked={!image}
      notice={`Inserting ${image} into drive ${drive} of ${fullName(vm)}.`}
      request={() =>
        write('put', '/v1/vms/{vm}/cds/{drive}', {
          path: { vm: vm.id, drive },
          project: vm.project,
          body: { image },
        })
      }
    >
      <ImageField
        project={vm.project}
        value={image}
        onChange={setImage}
        isOffered={isIso}
        none="Choose an ISO"
        help={
          vm.cell
            ? `These are the top's ISOs. Cell ${vm.cell} must have one with the same name.`
            : 'To use another ISO, first add it under Images.'
        }
      />
      {vm.cell && (
        <a href={`${cellHref(vm.cell)}vms/${vm.id}/screen?do=insert-cd&on=${drive}`} target="_self">
          Choose from the cell's ISOs
        </a>
      )}
    </ConfirmPanel>
  );
}

export function EjectCdPanel({ vm, drive }: DriveProps): VNode {
  return (
    <ConfirmPanel
      action={`Eject CD ${drive}`}
      command={vmCommand('vm eject', vm, { drive })}
      notice={`Ejecting the CD from drive ${drive} of ${fullName(vm)}.`}
      request={() => write('delete', '/v1/vms/{vm}/cds/{drive}', { path: { vm: vm.id, drive } })}
    >
      <p>The VM does not restart. An installer that still reads this CD will fail.</p>
    </ConfirmPanel>
  );
}
