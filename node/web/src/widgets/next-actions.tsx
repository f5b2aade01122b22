// The links beside a message. The daemon sends them as `next_actions`.

import { createContext, type VNode } from 'preact';
import { useContext } from 'preact/hooks';
import type { NextAction } from '../api/types';
import { isVmListComplete, vmStore } from '../live/vm-store';
import { may, mayOpen, session } from '../session/session';
import { href } from '../shell/router';
import { isId } from '../text/plain-words';
import { operandOf } from '../vms/vm-state';

export type Action = Omit<NextAction, 'command'>;

export const BACKUPS: Action = { label: 'Backups', page: ['backups'] };
export const TRASH: Action = { label: 'Trash', page: ['trash'] };

/** The actions of a cell are meant for that cell's page, so they get no links here. */
export const IsInCell = createContext(false);

function isAllowed({ page: [section = ''], form }: Action): boolean {
  if (form) return may(section === 'vms' ? 'PATCH /v1/vms/{vm}' : 'PATCH /v1/nodes/{node}');
  return section ? mayOpen(section) : may('GET /v1/check');
}

/** The name of a VM without its project counts only if one VM has it. */
function pathOf({ page }: Action): string[] | undefined {
  const [section, name, ...tab] = page;
  if (!section) return ['overview'];
  if (section !== 'vms' || !name || isId(name) || name.includes('/')) return page;
  const [vm, other] =
    (isVmListComplete.value && vmStore.peek().data?.filter((one) => [one.name, operandOf(one)].includes(name))) || [];
  return vm && !other ? [section, vm.id, ...tab] : undefined;
}

export function NextActions({ actions = [] }: { actions?: Action[] }): VNode | null {
  if (useContext(IsInCell) || session.peek().state !== 'signed-in') return null;
  const links = actions.filter(isAllowed).flatMap((action) => {
    const path = pathOf(action);
    return path ? { ...action, path } : [];
  });
  if (links.length === 0) return null;
  return (
    <span class="row">
      {links.map(({ label, path, form, target }) => (
        <a key={label} class="inline" href={href(path, { do: form ?? undefined, on: target ?? undefined })}>
          {label}
        </a>
      ))}
    </span>
  );
}
