import type { VNode } from 'preact';
import { read } from '../api/client';
import type { Vm } from '../api/types';
import { useQuery } from '../live/query';
import { bytes, count, gibibytes, mebibytes } from '../text/units';
import { isSimulated, isUnreachable, presentSize } from '../vms/vm-state';
import { Stat } from '../widgets/stat';

const REFRESH_MS = 5000;

/** The size of a VM, and how much of it the guest uses now. */
export function UsageStats({ vm }: { vm: Vm }): VNode {
  const isMeasured = vm.node && !isSimulated(vm) && !isUnreachable(vm);
  const { data, problem } = useQuery(
    isMeasured ? `${vm.id} ${vm.status}` : null,
    (signal) => read('/v1/vms/{vm}/usage', { path: { vm: vm.id }, signal }),
    { refreshMs: () => REFRESH_MS, gapMs: 1000 },
  );
  const usage = problem ? undefined : data;
  const { vcpus, memory_mib, disk_gib } = presentSize(vm);
  const missing = isSimulated(vm)
    ? 'a simulated VM has no usage'
    : vm.power === 'on'
      ? 'not measured'
      : 'the VM is off';
  const stat = (
    label: string,
    size: string,
    used: number | null | undefined,
    total: number,
    format: (used: number) => string,
  ): VNode =>
    typeof used === 'number' ? (
      <Stat label={label} figure={format(used)} detail={`of ${size}`} share={used / total} />
    ) : (
      <Stat label={label} figure={size} />
    );
  const [received, sent] = [usage?.network_receive_bytes_per_s, usage?.network_transmit_bytes_per_s];
  const waitPercent = Math.round(usage?.cpu_wait_percent ?? 0);
  const cpus = count(vcpus, 'vCPU') + (waitPercent > 0 ? `, ${waitPercent}% waiting` : '');
  return (
    <dl class="stats">
      {stat('CPU', cpus, usage?.cpu_percent, 100, (percent) => `${Math.round(percent)}%`)}
      {stat('Memory', mebibytes(memory_mib), usage?.memory_bytes, memory_mib * 2 ** 20, bytes)}
      {stat(
        'Root disk',
        disk_gib > 0 ? gibibytes(disk_gib) : 'None',
        vm.volumes?.length || disk_gib === 0 ? undefined : usage?.disk_used_bytes,
        disk_gib * 2 ** 30,
        bytes,
      )}
      {typeof received === 'number' && typeof sent === 'number' ? (
        <Stat label="Traffic" figure={`${bytes(received)}/s`} detail={`in, ${bytes(sent)}/s out`} />
      ) : (
        <Stat label="Traffic" detail={missing} />
      )}
    </dl>
  );
}
