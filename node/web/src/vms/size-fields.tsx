import type { VNode } from 'preact';
import { parseMebibytes } from '../text/units';
import { TextField } from '../widgets/fields';

export interface Sizes {
  vcpus: string;
  memory: string;
  diskGib: string;
}

interface SizeFieldsProps {
  sizes: Sizes;
  onChange: (change: Partial<Sizes>) => void;
  minDiskGib?: number;
}

export function SizeFields({ sizes, onChange, minDiskGib = 1 }: SizeFieldsProps): VNode {
  const memoryError = parseMebibytes(sizes.memory) ? undefined : 'Write a size such as `512M` or `4G`.';
  return (
    <div class="field-row">
      <TextField
        label="vCPUs"
        type="number"
        min={1}
        required
        value={sizes.vcpus}
        onChange={(vcpus) => onChange({ vcpus })}
      />
      <TextField label="Memory" value={sizes.memory} error={memoryError} onChange={(memory) => onChange({ memory })} />
      <TextField
        label="Disk (GiB)"
        type="number"
        min={minDiskGib}
        placeholder="Fit image"
        value={sizes.diskGib}
        onChange={(diskGib) => onChange({ diskGib })}
      />
    </div>
  );
}
