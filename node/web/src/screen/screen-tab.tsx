import './screen.css';
import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { read, routeUrl } from '../api/client';
import { asProblem } from '../api/problem';
import { send } from '../api/transport';
import type { ScreenStatus, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { saveFile } from '../text/files';
import { isSimulated } from '../vms/vm-state';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ButtonLink, Empty } from '../widgets/page';
import { Prose } from '../widgets/prose';
import { CdDrives } from './cd-drives';
import { absenceOf, hasDrives } from './state';
import { TypeButton } from './type-button';
import { useDocument, useViewer } from './use-viewer';

const STATUS_MS = 3000;

export function ScreenTab({ vm }: { vm: Vm }): VNode {
  const { data: status } = useQuery(
    absenceOf(vm) ? null : vm.id,
    // The viewer shows the problem. The reads must continue, because a screen can return without an event.
    (signal) => read('/v1/vms/{vm}/screen/status', { path: { vm: vm.id }, signal }).catch(() => undefined),
    { refreshMs: () => STATUS_MS },
  );
  return (
    <>
      {may('GET /v1/vms/{vm}/screen', vm) ? (
        <Screen key={vm.id} vm={vm} status={status} />
      ) : (
        <Callout tone="info" text="Your role cannot see screens. Ask an administrator for the support role." />
      )}
      {(hasDrives(vm) || vm.second_iso) && <CdDrives vm={vm} status={status} />}
    </>
  );
}

function Tool({ label, onClick }: { label: string; onClick?: () => void }): VNode {
  return (
    <button type="button" class="button" disabled={!onClick} onClick={onClick}>
      {label}
    </button>
  );
}

async function saveScreenshot({ id, name }: Vm): Promise<void> {
  const response = await send(routeUrl('get', '/v1/vms/{vm}/screenshot', { path: { vm: id } }));
  saveFile(`${name}.png`, await response.blob());
}

async function toggleFullScreen(element: HTMLElement | null): Promise<void> {
  if (document.fullscreenElement) return document.exitFullscreen();
  await element?.requestFullscreen();
  // This passes Esc and the browser's shortcuts to the guest. Only Chromium has it, and only in a secure context.
  const { keyboard } = navigator as { keyboard?: { lock: () => Promise<void> } };
  void keyboard?.lock().catch(() => undefined);
}

/** Stays mounted while the VM is off, so that a cold migration does not end the full screen. */
function Screen({ vm, status }: { vm: Vm; status?: ScreenStatus }): VNode {
  const whole = useRef<HTMLDivElement>(null);
  const frame = useRef<HTMLDivElement>(null);
  const hint = useRef<HTMLParagraphElement>(null);
  const [opener] = useState(document.activeElement);
  const [isScaled, setScaled] = useState(true);
  // The page's notices are invisible in full screen.
  const [warning, setWarning] = useState<(string | undefined)[]>([]);
  const isFull = useDocument('fullscreenchange', () => Boolean(document.fullscreenElement));
  const absence = absenceOf(vm);
  const { connection, reasons = [] } = useViewer(frame, vm, !absence);
  const isPaused = vm.status === 'PAUSED';
  const lacksDriver = connection && !isPaused && status?.available && !status.has_usb_driver;
  const keyboard = isPaused || lacksDriver ? undefined : connection;

  useLayoutEffect(() => connection?.setScaled(isScaled), [connection, isScaled]);
  useLayoutEffect(() => {
    // Keys that are meant for another control must not reach the guest.
    if ([opener, document.body].includes(document.activeElement)) connection?.focus();
  }, [connection]);

  // A form returns the focus to its link, so an Enter for the boot menu would open Reboot again.
  const panel = param('do');
  const hadPanel = useRef(false);
  useEffect(() => {
    if (hadPanel.current && !panel && !absence) {
      if (document.activeElement instanceof HTMLElement) document.activeElement.blur();
      connection?.focus();
    }
    // While a text is typed, the focus stays on the button that stops it.
    hadPanel.current = Boolean(panel) && panel !== 'paste';
  }, [panel]);

  /** The focus returns to the guest. Otherwise its next Enter would press the button again. */
  const tool = (action: () => unknown) => async (): Promise<void> => {
    setWarning([]);
    connection?.focus();
    try {
      await action();
    } catch (error) {
      const problem = asProblem(error);
      setWarning([problem.message, problem.hint]);
    }
  };

  /** The console's Ctrl+] would need AltGr on a German keyboard. */
  function leaveByKey(event: KeyboardEvent): void {
    const isG = event.code === 'KeyG' || event.key === 'g';
    if (!isG || !event.ctrlKey || !event.altKey || event.getModifierState('AltGraph')) return;
    event.preventDefault();
    event.stopPropagation();
    hint.current?.focus();
  }

  return (
    <div class="section screen" ref={whole}>
      {(!absence || isFull) && (
        <div class="row">
          <span class="row" role="status">
            <Badge label={connection ? 'connected' : 'connecting'} tone={connection ? 'good' : 'warn'} />
            {lacksDriver && <Badge label="no USB driver" tone="warn" />}
          </span>
          <span class="grow" />
          <TypeButton vmId={vm.id} keyboard={keyboard} onWarning={setWarning} />
          {isFull && <Tool label="Esc" onClick={keyboard && tool(() => keyboard.press(['Escape']))} />}
          <Tool
            label="Ctrl-Alt-Del"
            onClick={keyboard && tool(() => keyboard.press(['ControlLeft', 'AltLeft', 'Delete']))}
          />
          <Tool label="Screenshot" onClick={tool(() => saveScreenshot(vm))} />
          <Tool label={isScaled ? 'Actual size' : 'Scale to fit'} onClick={tool(() => setScaled(!isScaled))} />
          {document.fullscreenEnabled && (
            <Tool
              label={isFull ? 'Leave full screen' : 'Full screen'}
              onClick={tool(() => toggleFullScreen(whole.current))}
            />
          )}
        </div>
      )}
      {warning.length > 0 && (
        <div role="alert">
          <Callout tone="warn" text={warning} />
        </div>
      )}
      {absence ? (
        <Empty
          icon="vm"
          title={absence.title}
          text={absence.text}
          action={absence.remedy && <ButtonLink href={panelHref(absence.remedy[0])} label={absence.remedy[1]} />}
        />
      ) : (
        <>
          {reasons.some(Boolean) && <Callout tone="warn" text={reasons} />}
          {isPaused && <Callout tone="info" text="This VM is paused. Resume it to use its keyboard and mouse." />}
          <div class="screen-frame" ref={frame} onKeyDownCapture={leaveByKey} />
          {/* This appears during each boot. Above the picture, it would move the target of a click. */}
          {lacksDriver && !isSimulated(vm) && <Callout tone="warn" text={[status.warning]} />}
          <p class="muted" ref={hint} tabIndex={-1}>
            {isSimulated(vm) && 'This VM is simulated, so no guest draws on its screen. '}
            <Prose text="Press `Ctrl+Alt+G` to leave the screen. If keys give wrong characters, choose your keyboard's layout in the guest." />
          </p>
          {vm.run_screen?.message && <Callout tone="info" text={vm.run_screen.message} />}
        </>
      )}
    </div>
  );
}
