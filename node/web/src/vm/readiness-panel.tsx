import type { VNode } from 'preact';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify } from '../shell/notices';
import { fullName, vmCommand } from '../vms/vm-state';
import { useDraft } from '../widgets/draft';
import { CheckField, type Choice, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

type Readiness = NonNullable<Vm['readiness']>;

const TARGETS: Choice<string>[] = [
  ['none', 'No check'],
  ['port', 'A TCP port responds'],
  ['agent', 'The guest agent responds'],
];

export function readinessResult({ readiness, readiness_status: status }: Vm): string | undefined {
  if (!readiness) return undefined;
  if (!status) return 'Not checked at present';
  return { waiting: 'Waiting for the guest', ready: 'Ready', failed: `Failed: ${status.cause}` }[status.state];
}

/** The value of `--readiness`. */
function argument(check: Readiness): string {
  const parts = [
    check.agent && 'agent',
    check.port !== undefined && `port=${check.port || 'PORT'}`,
    check.path && `path=${check.path.replaceAll(',', '%2C')}`,
    check.address && `address=${check.address}`,
    check.timeout_s && `timeout=${check.timeout_s}s`,
    check.permanent && 'permanent',
    check.fail_after_s && `fail-after=${check.fail_after_s}s`,
    check.max_reboots && `max-reboots=${check.max_reboots}`,
  ];
  return parts.filter(Boolean).join(',') || 'none';
}

function whole(text: string): number | undefined {
  return text === '' ? undefined : Number(text);
}

export function ReadinessPanel({ vm }: { vm: Vm }): VNode {
  const old: Readiness = vm.readiness ?? {};
  const { values, bind } = useDraft({
    target: old.agent ? 'agent' : 'port',
    port: String(old.port ?? ''),
    path: old.path ?? '',
    address: old.address ?? '',
    timeoutS: String(old.timeout_s ?? ''),
    isPermanent: !vm.readiness || Boolean(old.permanent),
    failAfterS: String(old.fail_after_s ?? ''),
    maxReboots: String(old.max_reboots ?? 0),
  });
  const hasCheck = values.target !== 'none';
  const isPermanent = hasCheck && values.isPermanent;
  const ofPort = { port: Number(values.port), path: values.path || undefined, address: values.address || undefined };
  const later = { permanent: true, fail_after_s: whole(values.failAfterS), max_reboots: whole(values.maxReboots) };
  const readiness: Readiness = {
    ...(values.target === 'port' ? ofPort : { agent: hasCheck }),
    ...(isPermanent ? later : {}),
    timeout_s: hasCheck ? whole(values.timeoutS) : undefined,
  };

  async function submit(): Promise<undefined> {
    const saved = await write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, body: { readiness } });
    notify(`Saved ${fullName(vm)}.`, saved.warnings);
  }

  return (
    <FormPanel
      title={`Readiness check of ${fullName(vm)}`}
      command={vmCommand('vm set', vm, { readiness: argument(readiness) })}
      submitLabel="Save"
      isBlocked={argument(readiness) === argument(old)}
      onSubmit={submit}
    >
      <SelectField label="Check" {...bind('target')} choices={TARGETS} help="A failure raises an alert." />
      {values.target === 'port' && (
        <>
          <TextField label="Port" type="number" min={1} required {...bind('port')} />
          <TextField label="HTTP path" {...bind('path')} help="Optional, for example `/health`." />
          <TextField label="Address" {...bind('address')} help="Only for a guest with its own address on a LAN." />
        </>
      )}
      {hasCheck && (
        <>
          <TextField label="Time to boot (seconds)" type="number" min={1} placeholder="300" {...bind('timeoutS')} />
          <CheckField label="Keep checking after the guest is ready" {...bind('isPermanent')} />
        </>
      )}
      {isPermanent && (
        <div class="field-row">
          <TextField label="Fail after (seconds)" type="number" min={1} placeholder="60" {...bind('failAfterS')} />
          <TextField label="Most reboots in 24 hours" type="number" min={0} {...bind('maxReboots')} />
        </div>
      )}
    </FormPanel>
  );
}
