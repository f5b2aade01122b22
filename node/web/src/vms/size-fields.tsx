import type { VNode } from 'preact';
import { memoryError, parseGibibytes, sizeError } from '../text/sizes';
import { TextField } from '../widgets/fields';

export interface Sizes {
  vcpus: string;
  memory: string;
  disk: string;
}

interface SizeFieldsProps {
  sizes: Sizes;
  onChange: (change: Partial<Sizes>) => void;
  minDiskGib?: number;
  isDiskRequired?: boolean;
}

export function SizeFields({ sizes, onChange, minDiskGib = 0, isDiskRequired }: SizeFieldsProps): VNode {
  const isShrunk = (parseGibibytes(sizes.disk) ?? minDiskGib) < minDiskGib;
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
      <TextField
        label="Memory"
        required
        value={sizes.memory}
        error={memoryError(sizes.memory)}
        onChange={(memory) => onChange({ memory })}
      />
      <TextField
        label="Disk (GiB)"
        required={isDiskRequired}
        placeholder={isDiskRequired ? undefined : 'Fit image'}
        value={sizes.disk}
        error={isShrunk ? 'A disk cannot shrink.' : sizeError(sizes.disk)}
        onChange={(disk) => onChange({ disk })}
      />
    </div>
  );
}
