import type { VNode } from 'preact';
import { cellHref } from '../api/remote';
import type { Vm } from '../api/types';
import { isLimitedToCells } from '../session/session';
import { panelHref } from '../shell/router';
import { ButtonLink } from '../widgets/page';

/** A user who is limited to cells cannot list the top's volumes and networks, so the form opens on the cell's page. */
export function AttachLink({ vm, tab, form, label }: { vm: Vm; tab: string; form: string; label: string }): VNode {
  if (!vm.cell || !isLimitedToCells()) return <ButtonLink href={panelHref(form)} label={label} />;
  return (
    <a class="button" href={`${cellHref(vm.cell)}vms/${vm.id}/${tab}?do=${form}`} target="_self">
      {label}
    </a>
  );
}
