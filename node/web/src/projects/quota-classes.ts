import { parseSize } from '../text/sizes';
import { gibibytes, mebibytes, number, sizeArgument } from '../text/units';

export interface QuotaClass {
  key: string;
  label: string;
  format: (amount: number) => string;
  /** The exact amount, as the user and the `holm` command write it. */
  exact: (amount: number) => string;
  parse: (text: string) => number | undefined;
}

function counted(key: string, label: string): QuotaClass {
  return {
    key,
    label,
    format: number,
    exact: String,
    parse: (text) => (/^\s*\d{1,15}\s*$/.test(text) ? Number(text) : undefined),
  };
}

const STANDARD: QuotaClass[] = [
  counted('VMS', 'VMs'),
  counted('VCPU', 'vCPUs'),
  {
    key: 'MEMORY_MB',
    label: 'Memory',
    format: mebibytes,
    exact: sizeArgument,
    parse: (text) => parseSize(text, 2 ** 20),
  },
  {
    key: 'DISK_GB',
    label: 'Disk',
    format: gibibytes,
    exact: (sizeGib) => `${sizeGib}G`,
    parse: (text) => parseSize(text, 2 ** 30),
  },
];

/** The standard classes, and those of `keys` that are custom ones. */
export function quotaClasses(keys: string[]): QuotaClass[] {
  const custom = [...new Set(keys)].filter((key) => !STANDARD.some((standard) => standard.key === key));
  return [...STANDARD, ...custom.map((key) => counted(key, key.replace(/^CUSTOM_/, '')))];
}
