import { signal } from '@preact/signals';

const KEY = 'holm.theme';
const systemIsDark = matchMedia('(prefers-color-scheme: dark)');

type Theme = 'light' | 'dark';

function systemTheme(): Theme {
  return systemIsDark.matches ? 'dark' : 'light';
}

function chosenTheme(): Theme {
  const stored = localStorage.getItem(KEY);
  return stored === 'light' || stored === 'dark' ? stored : systemTheme();
}

export const theme = signal(chosenTheme());

theme.subscribe((value) => {
  document.documentElement.dataset.theme = value;
});
systemIsDark.addEventListener('change', () => {
  theme.value = chosenTheme();
});

/** Switching back to the system's theme makes the page follow the system again. */
export function toggleTheme(): void {
  theme.value = theme.value === 'dark' ? 'light' : 'dark';
  if (theme.value === systemTheme()) localStorage.removeItem(KEY);
  else localStorage.setItem(KEY, theme.value);
}
