import '@fontsource-variable/geist/wght.css';
import '@fontsource-variable/geist-mono/wght.css';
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

addEventListener('hashchange', () => {
  if (/^#(link|sso)=/.test(location.hash)) void resumeSession();
});
void resumeSession();
render(<App />, document.getElementById('app') ?? document.body);
