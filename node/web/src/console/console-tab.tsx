import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { Problem } from '../api/problem';
import { send } from '../api/transport';
import type { Vm } from '../api/types';
import { useLoginUser } from '../images/login-user';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { allows, isSimulated, statusOf } from '../vms/vm-state';
import { Badge } from '../widgets/badge';
import { Callout, ProblemCallout } from '../widgets/callout';
import { Empty, Loaded } from '../widgets/page';
import { Prose } from '../widgets/prose';
import { plainText } from './backlog';
import type { ConsoleEvents } from './terminal';

export function ConsoleTab({ vm }: { vm: Vm }): VNode {
  if (!may('GET /v1/vms/{vm}/console', vm))
    return <ConsoleLog vm={vm} reason="Your role can read the console's output, but cannot type." />;
  if (allows(vm, 'console')) return <LiveConsole vm={vm} />;
  return (
    <ConsoleLog vm={vm} reason={`The console opens when the VM is running. Its status is ${statusOf(vm).label}.`} />
  );
}

function LiveConsole({ vm }: { vm: Vm }): VNode {
  const screen = useRef<HTMLDivElement>(null);
  const bar = useRef<HTMLDivElement>(null);
  const [link, setLink] = useState<{ state: string; problem?: Problem }>({ state: 'connecting' });
  const [size, setSize] = useState('');

  useEffect(() => {
    const running = new AbortController();
    const events: ConsoleEvents = {
      onState: (state, problem) => setLink({ state, problem }),
      onResize: (rows, columns) => setSize(`rows ${rows} cols ${columns}`),
      onLeave: () => bar.current?.focus(),
    };
    import('./terminal').then(
      ({ runConsole }) => screen.current && runConsole(screen.current, vm.id, events, running.signal),
      () =>
        setLink({
          state: 'failed',
          problem: new Problem('in_page', 'The terminal could not be loaded.', 'Reload the page.'),
        }),
    );
    return () => running.abort();
  }, [vm.id]);

  return (
    <div class="section">
      <div class="row" ref={bar} tabIndex={-1}>
        <span role="status">
          <Badge label={link.state} tone={link.state === 'connected' ? 'good' : 'warn'} />
        </span>
        <p class="muted console-hint">
          {isSimulated(vm)
            ? 'This VM is simulated, so its console only echoes your input.'
            : size && <Prose text={`To use the whole window, run \`stty ${size}\` in the guest.`} />}
        </p>
        <p class="muted">
          <Prose text="Press `Ctrl+]` to leave the terminal." />
        </p>
      </div>
      <LoginHint vm={vm} />
      {link.problem && <ProblemCallout problem={link.problem} />}
      <div class="terminal-frame">
        <div ref={screen} />
      </div>
    </div>
  );
}

function LoginHint({ vm }: { vm: Vm }): VNode | null {
  const user = useLoginUser(vm);
  return user ? (
    <p class="muted">
      <Prose text={`The user of this image is \`${user}\`.`} />
    </p>
  ) : null;
}

function ConsoleLog({ vm, reason }: { vm: Vm; reason: string }): VNode {
  const log = useQuery(
    vm.node ? vm.id : null,
    async (signal) => plainText(await (await send(`/v1/vms/${vm.id}/log`, { signal })).text()),
    {
      refreshMs: () => (vm.power === 'on' ? 3000 : undefined),
    },
  );
  const empty = <Empty icon="terminal" title="No output yet" text="The guest has not written to its serial console." />;
  return (
    <div class="section">
      <Callout tone="info" text={reason} />
      {vm.node ? (
        <Loaded query={log}>
          {(text) =>
            text ? (
              // biome-ignore lint/a11y/noNoninteractiveTabindex: The log scrolls, and keyboards must be able to reach it.
              <div class="terminal-frame log" tabIndex={0}>
                <pre>{text}</pre>
              </div>
            ) : (
              empty
            )
          }
        </Loaded>
      ) : (
        empty
      )}
    </div>
  );
}
