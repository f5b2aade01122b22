import type { TrashItem } from '../api/types';

/** The latest item with newer data of the same VM. A migration, for example, leaves an earlier copy in the trash. */
export function newerItem(item: TrashItem, all: TrashItem[]): TrashItem | undefined {
  // A node gives up the disks that a VM has left only when it returns, which can be after the VM's deletion.
  const rank = ({ cause, created_at }: TrashItem): string => `${cause === 'deleted' ? 1 : 0} ${created_at}`;
  const ofVm = all.filter(({ kind, vm }) => kind === 'vm' && vm === item.vm);
  const latest = ofVm.reduce((a, b) => (rank(b) > rank(a) ? b : a), item);
  return item.kind === 'vm' && latest !== item ? latest : undefined;
}
