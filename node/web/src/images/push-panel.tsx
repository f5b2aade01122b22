import type { VNode } from 'preact';
import { read, write } from '../api/client';
import type { Cell, Image } from '../api/types';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { listed } from '../text/units';
import { useDraft } from '../widgets/draft';
import { CheckField, choicesOf, SelectField } from '../widgets/fields';
import { Facts, Loaded } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

export function PushPanel({ image: { id, name, project }, cells }: { image: Image; cells: Cell[] }): VNode {
  const request = { path: { image: id }, project };
  const pushes = useQuery(id, (signal) => read('/v1/images/{image}/pushes', { ...request, signal }));
  const {
    values: { cell, cancel },
    bind,
  } = useDraft({ cell: '', cancel: false });

  async function submit(): Promise<undefined> {
    await write('post', '/v1/images/{image}/pushes', {
      ...request,
      body: { cells: cell ? [cell] : undefined, cancel },
    });
    notify(`${cancel ? 'No longer sending' : 'Sending'} ${name} to ${cell || 'all cells'}.`);
  }

  return (
    <FormPanel
      title={`Send ${name} to cells`}
      command={holm('image push', [name], { cell, 'all-cells': !cell, cancel, project })}
      submitLabel={cancel ? 'Withdraw image' : 'Send image'}
      onSubmit={submit}
    >
      <SelectField
        label="Cell"
        {...bind('cell')}
        choices={[['', 'All cells'], ...choicesOf(cells.map((one) => one.name))]}
        help="A cell fetches the image before it needs it, within the limits of its link."
      />
      <Loaded query={pushes}>
        {({ cells: sent }) => {
          const names = (isHeld: boolean): string =>
            listed(sent.filter((one) => one.is_held === isHeld).map((one) => one.cell));
          return (
            sent.length > 0 && (
              <>
                <Facts facts={{ Arrived: names(true), 'Under way': names(false) }} />
                <CheckField
                  label="Withdraw the image instead"
                  {...bind('cancel')}
                  help="A cell then deletes it after 30 days without use."
                />
              </>
            )
          );
        }}
      </Loaded>
    </FormPanel>
  );
}
