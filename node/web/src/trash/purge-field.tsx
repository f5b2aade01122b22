import type { VNode } from 'preact';
import { CheckField } from '../widgets/fields';

export function PurgeField({ value, onChange }: { value: boolean; onChange: (isPurged: boolean) => void }): VNode {
  return (
    <CheckField
      label="Skip the trash"
      help="If you select this, Holm deletes the data at once."
      value={value}
      onChange={onChange}
    />
  );
}
