import type { VNode } from 'preact';
import logo from './logo.svg';

const CIRCLE = 'M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5z';

/** Outlines on a grid of 16 by 16. */
const PATHS = {
  overview: 'M2 2h5v7H2zM9.5 2H14v4H9.5zM2 11.5h5V14H2zM9.5 8.5H14V14H9.5z',
  vm: 'M8 1.5l5.5 3v7l-5.5 3l-5.5-3v-7zM2.5 4.5L8 7.5l5.5-3M8 7.5v7',
  image: `${CIRCLE}M8 6.5a1.5 1.5 0 1 0 0 3a1.5 1.5 0 0 0 0-3z`,
  volume: 'M2.5 4c0-2.7 11-2.7 11 0s-11 2.7-11 0v8c0 2.7 11 2.7 11 0V4M2.5 8c0 2.7 11 2.7 11 0',
  network: 'M6 2h4v3.5H6zM1.5 10.5h4V14h-4zM10.5 10.5h4V14h-4zM8 5.5V8M3.5 10.5V8h9v2.5',
  shield: 'M8 1.5l5.5 2v4c0 3.5-2.5 6-5.5 7c-3-1-5.5-3.5-5.5-7v-4z',
  archive: 'M1.5 2.5h13V6h-13zM2.5 6v7.5h11V6M6.5 9h3',
  folder: 'M1.5 3h4.5l1.5 2h7v8h-13z',
  sizes: 'M2 9h5v5H2zM2 6.5V2h12v12H9.5',
  usb: 'M5.5 6V1.5h5V6M4 6h8v6l-2 2.5H6L4 12z',
  trash: 'M2 4h12M6 4V2h4v2M3.5 4l.75 10h7.5l.75-10M6.5 7v4M9.5 7v4',
  node: 'M2 2.5h12V7H2zM2 9h12v4.5H2zM4.5 4.75h1M4.5 11.25h1',
  branch: 'M1.5 8H6l3-4h5M6 8l3 4h5M12 2l2 2l-2 2M12 10l2 2l-2 2',
  cell: `${CIRCLE}M1.75 8h12.5M8 1.75c-3.5 3.5-3.5 9 0 12.5c3.5-3.5 3.5-9 0-12.5`,
  activity: 'M1.5 8.5h3l2-5.5l3 10l2-4.5h3',
  bell: 'M2.5 11.5h11L12 9V6a4 4 0 0 0-8 0v3zM6.5 14h3',
  key: 'M5 8a3 3 0 1 0 0 6a3 3 0 0 0 0-6zM7.2 8.8L13.5 2.5M11 5l2 2',
  person: 'M8 2a2.75 2.75 0 1 0 0 5.5A2.75 2.75 0 0 0 8 2zM2.5 14c0-5.5 11-5.5 11 0',
  lock: 'M3 7h10v7H3zM5 7V5a3 3 0 0 1 6 0v2M8 9.75v1.5',
  list: 'M3 1.5h10v13H3zM5.5 5h5M5.5 8h5M5.5 11h3',
  map: 'M1.5 4L6 2.5l4 1.5l4.5-1.5V12L10 13.5L6 12l-4.5 1.5zM6 2.5V12M10 4v9.5',
  camera: 'M2 5h3l1-2h4l1 2h3v8H2zM8 6.8a2 2 0 1 0 0 4a2 2 0 0 0 0-4z',
  terminal: 'M2 3h12v10H2zM4.5 6.2L6.5 8l-2 1.8M8.5 10h3',
  search: 'M7 2.5a4.5 4.5 0 1 0 0 9a4.5 4.5 0 0 0 0-9zM10.3 10.3L14 14',
  plus: 'M8 3v10M3 8h10',
  close: 'M4 4l8 8M12 4l-8 8',
  menu: 'M2 4h12M2 8h12M2 12h12',
  down: 'M4.5 6.5L8 10l3.5-3.5',
  copy: 'M5.5 5.5H14V14H5.5zM10.5 3V2H2v8.5h1',
  theme: 'M13.5 9.5A6 6 0 1 1 6.5 2.2a5.2 5.2 0 0 0 7 7.3z',
  leave: 'M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3l-3 3',
  good: `${CIRCLE}M5.3 8.2l1.9 1.9l3.5-4`,
  info: `${CIRCLE}M8 7.5V11M8 5v.2`,
  warn: 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.4v.2',
  bad: `${CIRCLE}M5.8 5.8l4.4 4.4M10.2 5.8l-4.4 4.4`,
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }): VNode {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}

export function Logo(): VNode {
  return <img class="logo" src={logo} alt="" />;
}
