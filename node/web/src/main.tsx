import '@fontsource-variable/geist/wght.css';
import '@fontsource/geist-mono/400.css';
import '@fontsource/geist-mono/700.css';
import './styles/theme.css';
import './styles/shell.css';
import './styles/controls.css';
import './styles/content.css';
import './styles/tables.css';
import './styles/panels.css';
import './styles/diagrams.css';
import { render, type VNode } from 'preact';
import { resumeSession, session } from './session/session';
import { SignIn, Unreachable } from './session/sign-in';
import { useModule } from './shell/lazy-page';
import { Shell } from './shell/shell';

function App(): VNode | null {
  const current = session.value;
  switch (current.state) {
    case 'starting':
      return null;
    case 'unreachable':
      return <Unreachable problem={current.problem} />;
    case 'signed-out':
      return <SignIn needsLink={current.needsLink} reason={current.reason} />;
    case 'signed-in':
      return <Shell revision={current.revision} />;
  }
}

function TrialReturn(): VNode | undefined {
  const { data: module } = useModule(() => import('./access/sso-trial-return'));
  return module && <module.TrialReturn />;
}

const isTrialReturn = location.hash.startsWith('#sso-trial=');
addEventListener('hashchange', () => {
  if (/^#(link|sso)=/.test(location.hash)) void resumeSession();
});
if (!isTrialReturn) void resumeSession();
render(isTrialReturn ? <TrialReturn /> : <App />, document.getElementById('app') ?? document.body);
