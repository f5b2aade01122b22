import type { VNode } from 'preact';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify } from '../shell/notices';
import { exactDuration, parseSeconds } from '../text/durations';
import { fullName, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { useDraft } from '../widgets/draft';
import { CheckField, TextField } from '../widgets/fields';
import { BACKUPS } from '../widgets/next-actions';
import { FormPanel } from '../widgets/panel';

export function SnapshotSchedulePanel({ vm }: { vm: Vm }): VNode {
  const present = vm.snapshot_schedule;
  const { values, bind } = useDraft({
    isOn: true,
    every: exactDuration(present?.every_s ?? 86_400),
    keep: String(present?.keep ?? 7),
  });
  const [everyS, keep, path] = [parseSeconds(values.every), Number(values.keep), { vm: vm.id }];
  const options = {
    every: everyS ? exactDuration(everyS).replace(' ', '') : 'DURATION',
    keep,
    'max-pause': present && present.max_pause_s !== 60 && `${present.max_pause_s}s`,
  };

  async function submit(): Promise<undefined> {
    if (values.isOn) {
      const { warnings } = await write('put', '/v1/vms/{vm}/snapshot-schedule', {
        path,
        body: { every_s: everyS ?? 0, keep, max_pause_s: present?.max_pause_s },
      });
      notify(`Saved the snapshot schedule of ${fullName(vm)}.`, warnings);
    } else {
      await write('delete', '/v1/vms/{vm}/snapshot-schedule', { path });
      notify(`Removed the snapshot schedule of ${fullName(vm)}.`);
    }
  }

  return (
    <FormPanel
      title={`Snapshot schedule of ${fullName(vm)}`}
      command={vmCommand('snapshot schedule', vm, values.isOn ? options : { remove: true })}
      submitLabel="Save"
      onSubmit={submit}
    >
      {present && (
        <CheckField
          label="Take snapshots regularly"
          {...bind('isOn')}
          help={values.isOn ? undefined : 'The existing snapshots are kept.'}
        />
      )}
      {values.isOn && (
        <>
          <TextField
            label="Every"
            {...bind('every')}
            isFirst
            error={everyS ? undefined : 'Enter a duration such as `6 h` or `1 d`.'}
          />
          <TextField
            label="Snapshots to keep"
            type="number"
            min={1}
            required
            {...bind('keep')}
            help="Holm deletes older scheduled snapshots."
          />
        </>
      )}
      <Callout
        tone="info"
        text="Snapshots are on the same node as the VM. To survive the loss of that node, schedule backups too."
        actions={[BACKUPS]}
      />
    </FormPanel>
  );
}
