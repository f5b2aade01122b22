// The settings that all rollouts have: their cells, their waves and their window.

import type { ComponentChildren, VNode } from 'preact';
import { parseSeconds } from '../text/durations';
import { words } from '../text/words';
import { TextField } from '../widgets/fields';

/** The top asks each cell for its plan. */
export const LIMIT_MS = 10 * 60_000;
export const DEFAULT_WAVES = { selector: '', waves: '1, 10%, 100%', soak: '', from: '', to: '' };
type Waves = typeof DEFAULT_WAVES;

export function wavesRequest({ selector, waves, soak, from, to }: Waves): {
  selector: string[];
  waves: string[];
  soak_s?: number;
  window?: string;
} {
  return {
    selector: selector.trim() ? [selector.trim()] : [],
    waves: words(waves),
    soak_s: parseSeconds(soak),
    window: from && to ? `${from}-${to}` : undefined,
  };
}

export function wavesOptions(values: Waves): Record<string, string | string[] | undefined> {
  const { selector, waves, soak_s, window } = wavesRequest(values);
  return { selector, waves: waves.join(), soak: soak_s ? `${soak_s}s` : undefined, window };
}

interface WaveFieldsProps {
  values: Waves;
  bind: (key: keyof Waves) => { value: string; onChange: (value: string) => void };
  /** Further fields about the choice of cells. */
  children?: ComponentChildren;
}

export function WaveFields({ values, bind, children }: WaveFieldsProps): VNode {
  const hasWindow = Boolean(values.from || values.to);
  return (
    <>
      <TextField
        label="Only cells with this label"
        {...bind('selector')}
        placeholder="All cells"
        help="For example, `region=north`."
      />
      {children}
      <div class="field-row">
        <TextField label="Waves" required {...bind('waves')} help="The total of cells after each wave." />
        <TextField
          label="Wait between waves"
          {...bind('soak')}
          placeholder="No wait"
          error={
            values.soak.trim() && parseSeconds(values.soak) === undefined
              ? 'Enter a duration such as `1 h`.'
              : undefined
          }
        />
      </div>
      <div class="field-row">
        <TextField
          label="Begin only from"
          type="time"
          required={hasWindow}
          {...bind('from')}
          help="In the local time of each cell."
        />
        <TextField label="Until" type="time" required={hasWindow} {...bind('to')} />
      </div>
    </>
  );
}
