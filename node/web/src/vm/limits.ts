// The limits that keep a guest from disturbing other VMs, as the form and the `holm` command write them.

import type { Vm } from '../api/types';
import { parseRate, rateError } from '../text/rates';

export type Limits = NonNullable<Vm['limits']>;

export interface TypedLimits {
  bandwidth: string;
  iops: string;
  allowsNested: boolean;
}

/** Uses the largest unit that gives a whole number, so that saving the form does not round the limit. */
function exactRate(bytesPerS: number): string {
  const power = [4, 3, 2, 1].find((one) => bytesPerS % 1024 ** one === 0);
  return power ? `${bytesPerS / 1024 ** power}${'KMGT'[power - 1]}` : String(bytesPerS);
}

export function typedLimits({ disk_bytes_per_s, disk_iops, no_nested }: Limits): TypedLimits {
  return {
    bandwidth: disk_bytes_per_s ? exactRate(disk_bytes_per_s) : '',
    iops: String(disk_iops ?? ''),
    allowsNested: !no_nested,
  };
}

function isUnlimited(text: string): boolean {
  return /^\s*(none)?\s*$/i.test(text);
}

export function bandwidthError(text: string): string | undefined {
  const rate = parseRate(text) ?? 0;
  if (isUnlimited(text) || (rate >= 2 ** 20 && rate <= 2 ** 40)) return undefined;
  return rateError(text) ?? 'Enter a rate between `1M` and `1T`, such as `50M`.';
}

export function iopsError(text: string): string | undefined {
  const iops = /^\s*\d+\s*$/.test(text) ? Number(text) : 0;
  if (isUnlimited(text) || (iops >= 10 && iops <= 10_000_000)) return undefined;
  return 'Enter a whole number between 10 and 10000000.';
}

/** Returns undefined if a field is invalid, so that a typing error never removes a limit. */
export function parseLimits({ bandwidth, iops, allowsNested }: TypedLimits): Limits | undefined {
  if (bandwidthError(bandwidth) || iopsError(iops)) return undefined;
  return {
    ...(!isUnlimited(bandwidth) && { disk_bytes_per_s: parseRate(bandwidth) }),
    ...(!isUnlimited(iops) && { disk_iops: Number(iops) }),
    ...(!allowsNested && { no_nested: true }),
  };
}

/** The options of `holm vm set` that turn `old` into `wanted`. */
export function limitOptions(old: Limits, wanted: Limits): Record<string, string> {
  const [from, to] = [typedLimits(old), typedLimits(wanted)];
  return {
    ...(from.bandwidth !== to.bandwidth && { 'disk-bandwidth': to.bandwidth || 'none' }),
    ...(from.iops !== to.iops && { 'disk-iops': to.iops || 'none' }),
    ...(from.allowsNested !== to.allowsNested && { nested: to.allowsNested ? 'on' : 'off' }),
  };
}
